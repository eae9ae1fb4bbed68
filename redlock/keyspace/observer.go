package keyspace

// Observer is told of each command after it has run. It must not keep the arguments or change the keys.
type Observer interface {
	Observe(args, keys [][]byte, writes bool, reply Reply)
}

// SetObserver sets the observer of the following commands. Nil removes it.
func (k *Keys) SetObserver(o Observer) { k.observer = o }
