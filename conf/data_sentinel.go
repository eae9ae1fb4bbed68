package conf

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
)

// DataSentinel says how to discover the data backend's primary.
type DataSentinel struct {
	Name               string   // of the monitored primary
	Addresses          []string // host:port of each Sentinel
	Username, Password string   // for the Sentinels, not for the primary
}

const dataSentinelPort = "26379"

var errSentinelURL = errors.New("is not a Sentinel URL like redis+sentinel://:password@host1:26379,host2:26379/mymaster; percent-encode special characters in the password")

// cutSentinelURL splits a Sentinel URL into its host list, which net/url cannot parse, and
// an ordinary URL with a placeholder host.
func cutSentinelURL(text string) (plain, hosts string, ok bool) {
	scheme, rest, _ := strings.Cut(text, "://")
	scheme, ok = strings.CutSuffix(strings.ToLower(scheme), "sentinel")
	if !ok || rest == "" {
		return text, "", false
	}
	end := strings.IndexAny(rest+"/", "/?#")
	start := strings.LastIndexByte(rest[:end], '@') + 1
	return cmp.Or(strings.TrimRight(scheme, "+-"), "redis") + "://" + rest[:start] + "primary" + rest[end:], rest[start:end], true
}

// takeSentinel moves the Sentinel settings out of a URL and its query.
func takeSentinel(u *url.URL, query url.Values, hosts string) (*DataSentinel, error) {
	take := func(names ...string) (value string) {
		for _, name := range names {
			value = cmp.Or(value, query.Get(name))
			query.Del(name)
		}
		return value
	}
	s := &DataSentinel{
		Name:     cmp.Or(take("master_set", "master_name", "sentinelMasterId"), u.Fragment),
		Username: take("sentinel_username", "sentinelUsername"),
		Password: take("sentinel_password", "sentinelPassword"),
	}
	if u.Fragment = ""; s.Name == "" {
		s.Name, u.Path, _ = strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	}
	if s.Name == "" {
		return nil, errors.New("the Sentinel URL needs the primary's name, like redis+sentinel://host:26379/mymaster")
	}
	for i, host := range append(strings.Split(hosts, ","), query["addr"]...) {
		if _, _, err := net.SplitHostPort(host); err != nil {
			host += ":" + dataSentinelPort
		}
		address, err := masterAddress(host)
		if err != nil {
			return nil, fmt.Errorf("address %d of the Sentinel URL: %w", i+1, err)
		}
		s.Addresses = append(s.Addresses, address)
	}
	query.Del("addr")
	return s, nil
}

// parseSentinelData is parseDataURL for a Sentinel URL. The result's address is only a label.
func (p *parser) parseSentinelData(u *url.URL, query url.Values, hosts string, base Master) (Master, error) {
	if p.Command == Advise {
		return Master{}, errors.New("advise needs the address of the primary, not a Sentinel URL")
	}
	s, err := takeSentinel(u, query, hosts)
	if err != nil {
		return Master{}, err
	}
	m, err := p.parseDataURL(u, query, base)
	if m.TLS != nil && u.RawQuery == "" { // without server-name, verify each server's own host
		m.TLS = base.TLS
	}
	p.DataSentinel, m.Address = s, s.Name+" via Sentinel "+strings.Join(s.Addresses, ",")
	return m, err
}
