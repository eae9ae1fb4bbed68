package harness

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	networkDevice = "lan"
	networkMTU    = 16 << 10
	ipv4HeaderLen = 20
)

// Network routes IP packets between hosts, with the same delay on every link. Each host is a network
// namespace with a TUN device. Unlike a [Relay], it does not terminate TCP: servers see each other's
// addresses, and the kernel retransmits what a cut has dropped.
type Network struct {
	delay   time.Duration
	local   *Host // where the calling process runs
	transit chan transit

	mu    sync.Mutex // guards the fields below
	hosts map[netip.Addr]*Host
	last  netip.Addr // addresses are not reused, so no client of an old host reaches a new one
}

// transit is a packet on its way.
type transit struct {
	from, to *Host
	packet   []byte
	due      time.Time
}

// Reach says with whom a host can exchange packets.
type Reach int32

// The values of Reach.
const (
	ReachAll   Reach = iota
	ReachLocal       // only the host of the calling process
	ReachNone
)

// Tap receives an IPv4 packet at the end of its link. It may keep the packet, and must not block.
type Tap func(at time.Time, packet []byte, delivered bool)

// Host is a machine on a [Network].
type Host struct {
	IP netip.Addr

	network   *Network
	namespace *os.File
	device    *os.File
	tap       Tap
	reach     atomic.Int32
}

// StartNetwork returns a network with a one-way delay, which lasts until the process ends. It needs
// root. The process must have a network namespace of its own, because the network takes over 10.0.0.0/8.
func StartNetwork(delay time.Duration) (*Network, error) {
	n := &Network{delay: delay, transit: make(chan transit, 4096), hosts: map[netip.Addr]*Host{}, last: netip.MustParseAddr("10.0.0.0")}
	local, err := n.attach(nil)
	if err != nil {
		return nil, err
	}
	n.local = local
	go n.deliver()
	return n, nil
}

// AddHost adds a host. Unless tap is nil, it sees the packets between that host and the calling process's.
func (n *Network) AddHost(tap Tap) (*Host, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return nil, fmt.Errorf("create a network namespace: %w", err)
	}
	host, err := n.attach(tap)
	if err := unix.Setns(int(n.local.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(err) // other goroutines would run on the wrong host
	}
	return host, err
}

// attach makes a host of the calling thread's namespace.
func (n *Network) attach(tap Tap) (*Host, error) {
	namespace, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	device, err := openTUN()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create a TUN device: %w", err), namespace.Close())
	}
	h := &Host{network: n, namespace: namespace, device: device, tap: tap}
	n.mu.Lock()
	n.last = n.last.Next()
	h.IP, n.hosts[n.last] = n.last, h
	n.mu.Unlock()

	err = commands(
		"ip link set lo up",
		fmt.Sprintf("ip address add %s/8 dev %s", h.IP, networkDevice),
		fmt.Sprintf("ip link set %s mtu %d txqueuelen 10000 up", networkDevice, networkMTU),
	)
	if err != nil {
		h.Remove()
		return nil, err
	}
	go n.collect(h)
	return h, nil
}

func openTUN() (*os.File, error) {
	request, err := unix.NewIfreq(networkDevice)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), networkDevice), nil
}

// collect puts a host's packets in transit until the host is removed.
func (n *Network) collect(from *Host) {
	buffer := make([]byte, networkMTU)
	for {
		size, err := from.device.Read(buffer)
		if err != nil {
			return
		}
		if isIPv4 := size >= ipv4HeaderLen && buffer[0]>>4 == 4; !isIPv4 {
			continue
		}
		destination := netip.AddrFrom4([4]byte(buffer[16:ipv4HeaderLen]))
		n.mu.Lock()
		to := n.hosts[destination]
		n.mu.Unlock()
		if to != nil {
			n.transit <- transit{from, to, slices.Clone(buffer[:size]), time.Now().Add(n.delay)}
		}
	}
}

func (n *Network) deliver() {
	var timer alarm
	for t := range n.transit {
		timer.sleepUntil(t.due)
		delivered := t.from.reaches(t.to) && t.to.reaches(t.from)
		switch {
		case t.from == n.local && t.to.tap != nil:
			t.to.tap(time.Now(), t.packet, delivered)
		case t.to == n.local && t.from.tap != nil:
			t.from.tap(time.Now(), t.packet, delivered)
		}
		if delivered {
			_, _ = t.to.device.Write(t.packet) // fails if the host was removed meanwhile
		}
	}
}

func (h *Host) reaches(peer *Host) bool {
	reach := Reach(h.reach.Load())
	return reach == ReachAll || reach == ReachLocal && peer == h.network.local
}

// SetReach cuts or restores the host's links. A cut also drops the packets in transit.
func (h *Host) SetReach(reach Reach) { h.reach.Store(int32(reach)) }

// Addr returns the address of one of the host's ports.
func (h *Host) Addr(port int) string { return HostAddr(h.IP.String(), port) }

// Start is [Start] on this host.
func (h *Host) Start(program string, args ...string) (*Process, error) {
	namespace := fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), h.namespace.Fd())
	return Start("nsenter", append([]string{namespace, program}, args...))
}

// Remove takes the host off the network. Its namespace ends with its last process.
func (h *Host) Remove() {
	h.network.mu.Lock()
	delete(h.network.hosts, h.IP)
	h.network.mu.Unlock()
	_ = h.device.Close()
	_ = h.namespace.Close()
}
