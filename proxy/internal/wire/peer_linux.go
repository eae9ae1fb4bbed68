package wire

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// peerOf asks for POLLRDHUP, which shows a close even behind unread input.
func peerOf(fd uintptr) Peer {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	for {
		ready, err := unix.Poll(fds, 0)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return PeerUnknown
		case ready > 0:
			return PeerClosed
		default:
			return PeerOpen
		}
	}
}

func inputAge(fd uintptr) time.Duration {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return time.Duration(info.Last_data_recv) * time.Millisecond
}

func hasOutputInTransit(fd uintptr) bool {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return false
	}
	isUndelivered := info.Unacked > 0 || info.Notsent_bytes > 0
	clientHasRoom := info.Snd_wnd > 0
	return isUndelivered && clientHasRoom
}
