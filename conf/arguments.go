package conf

import (
	"fmt"
	"strings"
)

var subcommands = map[string]Command{"healthcheck": Healthcheck, "advise": Advise, "help": Help, "version": Version}

// flagOf returns the option that "--name" or "--name=value" refers to, or nil.
func (p *parser) flagOf(arg string) *option {
	name, isFlag := strings.CutPrefix(arg, "--")
	if !isFlag {
		return nil
	}
	name, _, _ = strings.Cut(name, "=")
	return p.option(name)
}

// bindValues joins each flag with its value. pflag cannot accept both a bare
// boolean and "--flag false", and would take the next flag for a value that the
// shell expanded to nothing.
func (p *parser) bindValues(args []string) (bound []string) {
	for len(args) > 0 && args[0] != "--" {
		arg := args[0]
		args = args[1:]
		switch o := p.flagOf(arg); {
		case o == nil || o.isSwitch() || strings.Contains(arg, "="):
			bound = append(bound, arg)
		case o.arg == "true|false" && lacksValue(args):
			bound = append(bound, arg+"=true")
		case len(args) == 0:
			p.fault(arg, fmt.Errorf("needs a value (%s)", o.arg))
		case p.flagOf(args[0]) != nil:
			p.fault(arg, fmt.Errorf("needs a value (%s) but is followed by --%s; is a variable empty? To use that text as the value, write %s=VALUE",
				o.arg, p.flagOf(args[0]).name, arg))
		default:
			bound, args = append(bound, arg+"="+args[0]), args[1:]
		}
	}
	return append(bound, args...)
}

// lacksValue reports whether a boolean flag is followed by nothing, another flag or a subcommand.
func lacksValue(rest []string) bool {
	return len(rest) == 0 || strings.HasPrefix(rest[0], "-") || subcommands[rest[0]] != Serve
}

// readSubcommand consumes a leading subcommand and returns the other arguments.
func (p *parser) readSubcommand(args []string) []string {
	if len(args) == 0 || subcommands[args[0]] == Serve {
		return args
	}
	c, args := subcommands[args[0]], args[1:]
	if p.Command == Serve {
		p.Command = c
	}
	if c == Advise && len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		p.option("data").give("advise", args[0])
		return args[1:]
	}
	return args
}
