package main

import (
	"cmp"
	"fmt"
	"go/types"
	"iter"
	"slices"
	"strings"
)

// format spells a type without aliases and parameter names, and notes the types that it reaches.
func (a *api) format(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		return types.Typ[t.Kind()].String() // byte is uint8
	case *types.Named:
		origin := t.Origin()
		if a.declares(t.Obj()) && !slices.Contains(a.reached, origin) {
			a.reached = append(a.reached, origin)
		}
		return cmp.Or(a.names[origin], a.qualify(t.Obj())) + enclose("[", join(t.TypeArgs().Types(), a.format), "]")
	case *types.TypeParam:
		return fmt.Sprint("$", t.Index())
	case *types.Pointer:
		return "*" + a.format(t.Elem())
	case *types.Slice:
		return "[]" + a.format(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.format(t.Elem()))
	case *types.Map:
		return fmt.Sprintf("map[%s]%s", a.format(t.Key()), a.format(t.Elem()))
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + a.format(t.Elem())
	case *types.Signature:
		return a.signature(t)
	case *types.Struct:
		return "struct{" + join(t.Fields(), func(f *types.Var) string { return f.Name() + " " + a.format(f.Type()) }) + "}"
	case *types.Interface:
		methods := join(t.Methods(), func(m *types.Func) string { return m.Name() + " " + a.format(m.Type()) })
		if !t.IsMethodSet() {
			return "interface{" + join(t.EmbeddedTypes(), a.format) + enclose("; ", methods, "") + "}"
		}
		return "interface{" + methods + "}"
	case *types.Union:
		return "union(" + join(t.Terms(), a.term) + ")"
	}
	panic(fmt.Sprintf("unknown kind of type %T", t))
}

func (a *api) signature(s *types.Signature) string {
	typeOf := func(v *types.Var) string { return a.format(v.Type()) }
	parameters := join(s.Params().Variables(), typeOf)
	if s.Variadic() {
		parameters += "..."
	}
	return "func" + a.typeParameters(s.TypeParams()) + "(" + parameters + ")" + enclose(" (", join(s.Results().Variables(), typeOf), ")")
}

func (a *api) typeParameters(list *types.TypeParamList) string {
	return enclose("[", join(list.TypeParams(), func(p *types.TypeParam) string { return a.format(p.Constraint()) }), "]")
}

func (a *api) term(t *types.Term) string {
	if t.Tilde() {
		return "~" + a.format(t.Type())
	}
	return a.format(t.Type())
}

func join[T any](items iter.Seq[T], format func(T) string) string {
	var texts []string
	for item := range items {
		texts = append(texts, format(item))
	}
	return strings.Join(texts, ", ")
}

// enclose returns "" for an empty text.
func enclose(before, text, after string) string {
	if text == "" {
		return ""
	}
	return before + text + after
}
