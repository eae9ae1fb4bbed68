package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"strconv"
	"strings"
	"syscall"

	"redlock-proxy/internal/unixsocket"
)

var errSocketURL = errors.New("is not a URL like unix:///run/redis.sock or unix://user:password@/run/redis.sock; percent-encode special characters")

func isSocket(address string) bool { return strings.HasPrefix(address, unixsocket.Prefix) }

// checkSocketPath explains what the kernel would report as an invalid argument.
func checkSocketPath(path string) error {
	if limit := len(syscall.RawSockaddrUnix{}.Path) - 1; len(path) > limit {
		return fmt.Errorf("the path of a Unix socket is limited to %d bytes", limit)
	}
	return nil
}

func (p *parser) setSocket(path string) error {
	if p.UnixSocket = path; isSocket(path) || strings.HasPrefix(path, "@") { // an abstract socket has no permissions
		return errors.New("needs a file's path, like /run/redis.sock")
	}
	return checkSocketPath(path)
}

func socketPermissions(s string) (fs.FileMode, error) {
	mode, err := strconv.ParseUint(s, 8, 9)
	if err != nil {
		return 0, fmt.Errorf("%q is not an octal mode from 0 to 777", s)
	}
	return fs.FileMode(mode), nil
}

// addressOf returns the host:port or the socket that a URL names.
func addressOf(u *url.URL) (string, error) {
	if u.Scheme != "unix" {
		if db := strings.TrimPrefix(u.Path, "/"); db != "" && db != "0" { // the client chooses the database
			return "", errors.New("remove the database number; a client that runs SELECT n uses database n on every master")
		}
		return masterAddress(u.Host)
	}
	if u.Host != "" || u.Path == "" {
		return "", errSocketURL
	}
	return unixsocket.Prefix + u.Path, checkSocketPath(u.Path)
}

func (p *parser) setHealthcheckAddress(s string) error {
	if !isSocket(s) {
		return p.orPort(parsed(&p.healthcheckAddress, address))(s)
	}
	m, err := parseMaster(s, Master{})
	p.healthcheckAddress = m.Address
	return err
}
