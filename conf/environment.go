package conf

import (
	"fmt"
	"regexp"
	"strings"
)

// prefix starts the name of every environment variable of ours.
const prefix = "REDLOCK_"

// variable is the environment variable of a flag.
func variable(flag string) string {
	return prefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// serviceLink matches what Kubernetes and Docker put into the environment of
// every container beside a service called redlock, redlock-proxy, redlock-…
// (https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables):
// REDLOCK_PROXY_SERVICE_HOST, REDLOCK_PORT_6379_TCP_ADDR and so on. They are
// not meant for us.
var serviceLink = regexp.MustCompile(`^REDLOCK_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)

// linkURL tells a service link from a setting of the same name: a service called
// redlock-tls sets REDLOCK_TLS_PORT=tcp://10.0.0.1:6379.
var linkURL = regexp.MustCompile(`^(tcp|udp|sctp)://`)

// readEnvironment takes the variables of the options that no flag gave, and
// reports those that look like ours and are not.
func (p *parser) readEnvironment(environ []string) {
	byName := make(map[string]*option)
	for _, o := range p.options {
		byName[variable(o.name)] = o
	}
	for _, entry := range environ {
		name, text, _ := strings.Cut(entry, "=")
		name = strings.Trim(name, byteOrderMark+" \t")
		if !strings.HasPrefix(name, prefix) || serviceLink.MatchString(name) && (byName[name] == nil || linkURL.MatchString(text)) {
			continue
		}
		switch o := byName[name]; {
		case o == nil:
			p.unknownVariable(name)
		case o.given:
			o.overridden = text
		case o.isSwitch():
			// REDLOCK_VERSION is often set beside us to name a release.
		case p.clean(o, text) == "":
			p.emptyValue(o, name)
		default:
			o.give(name, text)
		}
	}
}

func (p *parser) unknownVariable(name string) {
	hint := "see --help"
	if near := p.nearest(strings.TrimPrefix(name, prefix)); near != "" && !p.option(near).isSwitch() {
		hint = "did you mean " + variable(near) + "?"
	}
	p.fault(name, fmt.Errorf("unknown setting; %s", hint))
}

// emptyValue leaves the default in force, which is what an unset variable
// in a compose file comes to. For a password that would be a silent hole.
func (p *parser) emptyValue(o *option, source string) {
	if o.name == "masters" {
		p.emptyMasters = source
	}
	if o.secret {
		p.warn("%s is set but empty: no password is used", source)
	}
}

// nearest returns the option that name is a typo or an abbreviation of, or "".
func (p *parser) nearest(name string) string {
	name = strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	tolerance := min(2, len(name)/3)
	best, fewest := "", tolerance+1
	for _, o := range p.options {
		edits := distance(name, o.name)
		if strings.HasPrefix(o.name, name) && 2*len(name) >= len(o.name) {
			edits = min(edits, tolerance)
		}
		if edits < fewest {
			best, fewest = o.name, edits
		}
	}
	return best
}

// distance is the Levenshtein distance of a from b. Both are short.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := diagonal
			if a[i] != b[j] {
				change++
			}
			diagonal = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
