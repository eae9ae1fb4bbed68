package grants

import (
	"strings"
	"sync/atomic"
)

// maxClosedName is how many bytes of a closed connection's name its grants keep.
const maxClosedName = 100

// Identity names a connection to an operator. Its grants share it, and keep it after the connection
// has closed. It is safe for concurrent use.
type Identity struct {
	Addr string

	name   atomic.Pointer[string]
	closed atomic.Bool
}

// Name returns the name that the client has given itself, or "".
func (i *Identity) Name() string {
	if name := i.name.Load(); name != nil {
		return *name
	}
	return ""
}

// SetName records a CLIENT SETNAME.
func (i *Identity) SetName(name string) { i.name.Store(&name) }

// Close records the end of the connection.
func (i *Identity) Close() {
	if name := i.Name(); len(name) > maxClosedName {
		i.SetName(strings.Clone(name[:maxClosedName]))
	}
	i.closed.Store(true)
}

// String returns the address and the name, and says if the connection has closed.
func (i *Identity) String() string {
	text := strings.TrimSpace(i.Addr + " " + i.Name())
	if i.closed.Load() {
		text += " (disconnected)"
	}
	return text
}
