//go:build !unix

package unixsocket

func umask(int) (previous int) { return 0 }
