//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// What tests find in their network: a server at Redis's address, or, if they start
// redis-server themselves, a program of that name.
const (
	onRedis   = "redis"
	onProxy   = "proxy"
	onNothing = "no-"

	address     = "127.0.0.1:6379"
	metrics     = "127.0.0.1:9379"
	standInName = "redis-server"
)

// consensusVariable passes -consensus to the copies of this program that start the proxies.
const consensusVariable = "UPSTREAM_CONSENSUS"

// proxyFlags let tests begin with an empty server.
func proxyFlags() []string {
	flags := []string{"--allow-flush", "true", "--log-level", "warn"}
	if os.Getenv(consensusVariable) == "true" {
		flags = append(flags, harness.ConsensusFlags()...)
	}
	return flags
}

// runInside starts a server in this network, and runs tests with it.
func runInside(server string, command []string) error {
	if err := exec.Command("ip", "link", "set", "lo", "up").Run(); err != nil {
		return fmt.Errorf("ip link set lo up: %w", err)
	}
	// redsync's servers listen on these ports, which this namespace could also give to a client.
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_local_reserved_ports", []byte("51200-51299"), 0); err != nil {
		fmt.Fprintln(os.Stderr, "warning: a server may find its port in use:", err)
	}
	dir, err := os.MkdirTemp("", "redlock-upstream")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	switch server {
	case onRedis:
		err = startRedis(dir)
	case onProxy:
		err = startProxy(dir)
	case onNothing + onProxy:
		os.Setenv("PATH", os.Getenv("STAND_IN")+":"+os.Getenv("PATH"))
	}
	if err != nil {
		return err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

func startRedis(dir string) error {
	_, port, _ := net.SplitHostPort(address)
	if _, err := harness.Start("redis-server", []string{"--port", port, "--dir", dir, "--save", ""}); err != nil {
		return err
	}
	return ready(address)
}

func startProxy(dir string) error {
	var masters []string
	for range 3 {
		m, err := harness.StartRedis(dir)
		if err != nil {
			return err
		}
		masters = append(masters, m.Addr())
	}
	args := append([]string{"--listen", address, "--metrics-addr", metrics, "--masters", strings.Join(masters, ",")}, proxyFlags()...)
	if _, err := harness.StartProxyAs(address, metrics, os.Getenv("TEST_PROXY_BINARY"), args...); err != nil {
		return err
	}
	return ready(address)
}

// ready waits until a server takes a lock.
func ready(addr string) error {
	return harness.Eventually(20*time.Second, func() error {
		reply, err := harness.Do(addr, "SET", "ready", "", "PX", "1")
		if err == nil && reply != "+OK" {
			err = fmt.Errorf("%s: %s", addr, reply)
		}
		return err
	})
}

// makeStandIn gives this program the name of the one that it stands in for.
func makeStandIn(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return os.Symlink(self, filepath.Join(dir, standInName))
}

// serverConfig reads the options of redis-server from the arguments, or else from stdin.
func serverConfig(args []string, stdin io.Reader) map[string]string {
	config := map[string]string{}
	for i := 0; i+1 < len(args); i += 2 {
		config[strings.TrimPrefix(args[i], "--")] = args[i+1]
	}
	if len(config) > 0 {
		return config
	}
	for lines := bufio.NewScanner(stdin); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		config[name] = value
	}
	return config
}

// standIn is a redis-server that is a proxy over three masters in its memory. Of its
// options it uses the port and the path of the socket.
func standIn() error {
	config := serverConfig(os.Args[1:], os.Stdin)
	port, err := strconv.Atoi(config["port"])
	if port == 0 { // only the socket is wanted
		port, err = harness.FreePort()
	}
	if err != nil {
		return err
	}
	addr := harness.LocalAddr(port)
	proxy, err := harness.StartProxyAs(addr, "", os.Getenv("TEST_PROXY_BINARY"),
		append([]string{"--listen", addr, "--status-page", "false"}, proxyFlags()...)...)
	if err != nil {
		return err
	}
	defer proxy.Kill()
	if err := ready(addr); err != nil {
		return err
	}
	socket, err := net.Listen("unix", config["unixsocket"])
	if err != nil {
		return err
	}
	defer socket.Close() // removes the file, which the next server may use
	go relay(socket, addr)
	end := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM, syscall.SIGINT)
	fmt.Println("The server is now ready to accept connections")
	<-end
	return nil
}

// relay passes connections on.
func relay(from net.Listener, to string) {
	for {
		client, err := from.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", to)
		if err != nil {
			client.Close()
			continue
		}
		pass := func(dst, src net.Conn) {
			io.Copy(dst, src)
			dst.Close()
		}
		go pass(server, client)
		go pass(client, server)
	}
}
