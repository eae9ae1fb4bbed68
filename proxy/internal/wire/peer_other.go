//go:build !linux

package wire

import "time"

func peerOf(uintptr) Peer { return PeerUnknown }

func inputAge(uintptr) time.Duration { return 0 }

func hasOutputInTransit(uintptr) bool { return false }
