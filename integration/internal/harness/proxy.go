package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Build compiles the product, whose module is at root, into dir and returns
// the path of the program. The flags are for go build.
func Build(root, dir string, flags ...string) (string, error) {
	binary := filepath.Join(dir, "redlock-proxy")
	return binary, compile(root, binary, flags...)
}

// BuildWith is Build with other texts in the place of some files, or with more of them,
// by paths below root or absolute ones. The sources stay as they are.
func BuildWith(root, dir string, texts map[string]string) (binary string, err error) {
	if root, err = filepath.Abs(root); err != nil {
		return "", err
	}
	replace := make(map[string]string)
	for path, text := range texts {
		if !filepath.IsAbs(path) {
			path = filepath.Join(root, path)
		}
		replace[path] = filepath.Join(dir, fmt.Sprintf("changed%d.go", len(replace)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(overlay, list, 0o600); err != nil {
		return "", err
	}
	binary = filepath.Join(dir, "redlock-proxy-changed")
	// Profile-guided optimization would only slow down the build of a test variant.
	return binary, compile(root, binary, "-pgo=off", "-overlay", overlay)
}

// compile compiles as releases do: that is what should be tested, and packages are
// compiled once.
func compile(root, binary string, flags ...string) error {
	return compileFor(root, binary, nil, flags...)
}

// compileFor is compile with variables that select another platform.
func compileFor(root, binary string, platform []string, flags ...string) error {
	cmd := exec.Command("go", append([]string{"build", "-trimpath", "-o", binary}, flags...)...)
	cmd.Dir = root
	cmd.Env = slices.Concat(os.Environ(), []string{"CGO_ENABLED=0"}, platform)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build in %s: %w\n%s", root, err, out)
	}
	return nil
}

// Proxy is one running redlock-proxy.
type Proxy struct {
	*Process
	Addr    string // where it serves Redis clients
	Metrics string // where it serves /metrics, /healthz and /readyz
}

// StartProxy starts the program with the masters (none: embedded ones) and
// further flags, and waits until it accepts connections.
func StartProxy(binary string, masters []string, flags ...string) (*Proxy, error) {
	return startProxy("127.0.0.1", binary, masters, flags)
}

// ConsensusFlags returns the flags that make a proxy store every string lock in the register.
func ConsensusFlags() []string { return []string{"--consensus-keys", "*"} }

// StartPublicProxy is StartProxy for one that listens on every interface.
func StartPublicProxy(binary string, masters []string, flags ...string) (*Proxy, error) {
	return startProxy("0.0.0.0", binary, masters, flags)
}

func startProxy(host, binary string, masters, flags []string) (*Proxy, error) {
	var ports [2]int
	for i := range ports {
		port, err := FreePort()
		if err != nil {
			return nil, err
		}
		ports[i] = port
	}
	p := &Proxy{Addr: LocalAddr(ports[0]), Metrics: LocalAddr(ports[1])}
	args := []string{"--listen", net.JoinHostPort(host, strconv.Itoa(ports[0])), "--metrics-addr", p.Metrics}
	if len(masters) > 0 {
		args = append(args, "--masters", strings.Join(masters, ","))
	}
	return p, p.start(binary, append(args, flags...))
}

// StartProxyAs starts the program by a command of one's own, which has to make
// it listen at these addresses.
func StartProxyAs(addr, metrics, program string, args ...string) (*Proxy, error) {
	p := &Proxy{Addr: addr, Metrics: metrics}
	return p, p.start(program, args)
}

// Again starts the program again that has ended, as it was.
func (p *Proxy) Again() (*Proxy, error) {
	return StartProxyAs(p.Addr, p.Metrics, p.cmd.Path, p.cmd.Args[1:]...)
}

func (p *Proxy) start(program string, args []string) error {
	process, err := Start(program, args)
	if err != nil {
		return err
	}
	p.Process = process
	if err := p.waitUntilUp(); err != nil {
		p.Kill()
		return fmt.Errorf("proxy at %s: %w\n%s", p.Addr, err, p.Log())
	}
	return nil
}

func (p *Proxy) waitUntilUp() error {
	return Eventually(startTimeout, func() error {
		if !p.Alive() {
			return ErrEnded
		}
		_, err := Do(p.Addr, "PING")
		return err
	})
}

// WaitReady waits until a quorum of masters may vote.
func (p *Proxy) WaitReady(timeout time.Duration) error {
	return Eventually(timeout, func() error {
		code, body, err := p.Get("/readyz")
		if err == nil && code != http.StatusOK {
			err = fmt.Errorf("/readyz says %d: %s", code, body)
		}
		return err
	})
}

// Get reads a page of the metrics address.
func (p *Proxy) Get(path string) (code int, body string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), ioTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Metrics+path, nil)
	if err != nil {
		return 0, "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(page), err
}

// Metric is the sum of all series with this name in /metrics.
func (p *Proxy) Metric(name string) (float64, error) {
	_, page, err := p.Get("/metrics")
	if err != nil {
		return 0, err
	}
	sum, found := 0.0, false
	for line := range strings.Lines(page) {
		series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if base, _, _ := strings.Cut(series, "{"); base != name {
			continue
		}
		// A label may hold a space, the value never does.
		v, err := strconv.ParseFloat(value[strings.LastIndexByte(value, ' ')+1:], 64)
		if err != nil {
			return 0, fmt.Errorf("metric %q: %w", line, err)
		}
		sum, found = sum+v, true
	}
	if !found {
		return 0, fmt.Errorf("no metric %s", name)
	}
	return sum, nil
}
