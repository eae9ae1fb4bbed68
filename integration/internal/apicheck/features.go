package main

import (
	"fmt"
	"go/types"
	"slices"
)

// api is the features of a module.
type api struct {
	*module
	features set
	names    map[*types.Named]string // of the types that have a public name
	reached  []*types.Named          // the module's types that some feature mentions
}

// describe lists a module's features. A type with several public names goes by the one in
// preferred, so moving a type and leaving an alias changes no feature.
func describe(m *module, preferred set) *api {
	a := &api{module: m, features: set{}, names: map[*types.Named]string{}}
	a.nameTypes(preferred)
	for _, o := range m.exported {
		a.addObject(o)
	}
	for i := 0; i < len(a.reached); i++ { // addType appends
		a.addType(a.reached[i])
	}
	for _, t := range a.reached {
		a.addImplementations(t)
	}
	return a
}

func (a *api) nameTypes(preferred set) {
	for _, o := range a.exported {
		declared, isType := o.(*types.TypeName)
		t, isNamed := types.Unalias(o.Type()).(*types.Named)
		if !isType || !isNamed || !a.declares(t.Obj()) || t != t.Origin() {
			continue
		}
		if name, old := a.qualify(o), a.names[t]; old == "" || preferred[name] || !declared.IsAlias() && !preferred[old] {
			a.names[t] = name
		}
	}
}

func (a *api) typeNames() set {
	names := set{}
	for _, name := range a.names {
		names[name] = true
	}
	return names
}

func (a *api) add(format string, args ...any) { a.features[fmt.Sprintf(format, args...)] = true }

func (a *api) addObject(o types.Object) {
	name, typ := a.qualify(o), a.format(o.Type())
	switch o := o.(type) {
	case *types.Const:
		a.add("%s: const %s = %s", name, typ, o.Val().ExactString())
	case *types.Var:
		a.add("%s: var %s", name, typ)
	case *types.Func:
		a.add("%s: %s", name, typ)
	case *types.TypeName:
		a.add("%s: type", name)
		if alias, ok := o.Type().(*types.Alias); ok && typ != name {
			a.add("%s: alias%s of %s", name, a.typeParameters(alias.TypeParams()), typ)
		}
	}
}

func (a *api) addType(t *types.Named) {
	name := a.format(t) + a.typeParameters(t.TypeParams())
	switch u := t.Underlying().(type) {
	case *types.Struct:
		a.add("%s: struct", name)
		a.addFields(name, t, u, map[*types.Struct]bool{})
		if types.Comparable(t) {
			a.add("%s: comparable", name)
		}
	case *types.Interface:
		a.add("%s: %s", name, a.requirements(u))
	default:
		a.add("%s: %s", name, a.format(u))
	}
	for kind, receiver := range map[string]types.Type{"method": t, "pointer method": types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				a.add("%s.%s: %s %s", name, m.Obj().Name(), kind, a.format(m.Type()))
			}
		}
	}
}

// addFields adds the fields of s, and of what it embeds, that a selector on t finds.
func (a *api) addFields(name string, t types.Type, s *types.Struct, seen map[*types.Struct]bool) {
	seen[s] = true
	for f := range s.Fields() {
		if found, path, _ := types.LookupFieldOrMethod(t, true, nil, f.Name()); found == f {
			kind := "field"
			if len(path) > 1 {
				kind = "promoted field" // a composite literal cannot set it
			}
			a.add("%s.%s: %s %s", name, f.Name(), kind, a.format(f.Type()))
		}
		inner := f.Type().Underlying()
		if pointer, ok := inner.(*types.Pointer); ok {
			inner = pointer.Elem().Underlying()
		}
		if embedded, ok := inner.(*types.Struct); ok && f.Embedded() && !seen[embedded] {
			a.addFields(name, t, embedded, seen)
		}
	}
}

// requirements names all methods of an interface in one feature, because a new one breaks the
// callers' implementations.
func (a *api) requirements(i *types.Interface) string {
	switch {
	case !i.IsMethodSet():
		return a.format(i)
	case sealed(i):
		return "sealed interface"
	}
	return "interface{" + join(i.Methods(), (*types.Func).Name) + "}"
}

func sealed(i *types.Interface) bool {
	return slices.ContainsFunc(slices.Collect(i.Methods()), func(m *types.Func) bool { return !m.Exported() })
}

// addImplementations adds the types that implement t, if that depends on unexported methods.
func (a *api) addImplementations(t *types.Named) {
	i, ok := t.Underlying().(*types.Interface)
	if !ok || !sealed(i) {
		return
	}
	for _, other := range a.reached {
		for _, receiver := range []types.Type{other, types.NewPointer(other)} {
			if other != t && types.Implements(receiver, i) {
				a.add("%s: implemented by %s", a.format(t), a.format(receiver))
			}
		}
	}
}
