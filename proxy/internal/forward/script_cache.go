package forward

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/scriptkeys"
	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/resp"
)

// Routing needs a script's text, and Redis cannot return it. EVALSHA of a script that this
// proxy has not seen therefore gets NOSCRIPT, even if the data backend has the script.
//
// Some applications load a script once and cannot handle that. SCRIPT LOAD reaches the running
// proxies. If the script does not derive key names, it also loads a marker script, which tells
// proxies that start later to trust its KEYS.

const (
	maxScriptBytes = 16 << 20 // of one scriptMap
	scriptOverhead = 512
)

// script is what routing knows about a script.
type script struct {
	scriptkeys.Script
	sha         string
	text        []byte // nil if it is unknown or too long to evaluate
	size        int
	effect      lockEffect
	namesLock   bool // a literal looks like a part of a lock key
	onlyMarked  bool // the text is unknown
	trustedKeys bool // see [scriptkeys.Script.OnlyDeclared]

	cachedOn atomic.Uint32 // the sides that EVAL has given it to, see shareScript
}

// scriptCache keeps loaded scripts apart, so that EVAL cannot evict them.
type scriptCache struct{ byText, evaluated, loaded scriptMap }

func (s *scriptCache) bySHA(sha []byte) *script {
	var buf [descriptor.SHALength]byte
	sha = resp.Fold(buf[:], sha)
	if found := s.loaded.get(sha); found != nil {
		return found
	}
	return s.evaluated.get(sha)
}

// scriptMap is a bounded map that evicts at random.
type scriptMap struct {
	mu      sync.RWMutex
	scripts map[string]*script
	size    int
}

func (m *scriptMap) get(key []byte) *script {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.scripts[string(key)]
}

func (m *scriptMap) put(key string, s *script) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.scripts == nil {
		m.scripts = map[string]*script{}
	}
	m.remove(key)
	for victim := range m.scripts {
		if m.size+s.size <= maxScriptBytes {
			break
		}
		m.remove(victim)
	}
	m.scripts[key], m.size = s, m.size+s.size
}

func (m *scriptMap) remove(key string) {
	if s := m.scripts[key]; s != nil {
		m.size -= s.size
		delete(m.scripts, key)
	}
}

// LearnScript makes a script routable that was loaded through another proxy.
func (cfg *Config) LearnScript(text []byte) {
	cfg.learnScript(text, &cfg.scripts.loaded)
	if counts := cfg.Redis.Trial(); counts != nil {
		trial := cfg.forTrial(counts)
		trial.learnScript(text, &trial.scripts.loaded)
	}
}

// learnScript analyzes a script unless it is cached, and adds it to an index by SHA1.
func (cfg *Config) learnScript(text []byte, index *scriptMap) *script {
	s := cfg.scripts.byText.get(text)
	if s == nil {
		s = cfg.analyze(text)
	}
	if index.get([]byte(s.sha)) != s {
		index.put(s.sha, s)
	}
	return s
}

func (cfg *Config) analyze(text []byte) *script {
	s := &script{sha: descriptor.SHA(text), size: scriptOverhead}
	if len(text) > scriptkeys.MaxText {
		return s
	}
	s.Script, s.text = scriptkeys.Analyze(text, data.KeysOf), bytes.Clone(text)
	s.namesLock = slices.ContainsFunc(s.Literals, func(literal string) bool { return cfg.resemblesLock([]byte(literal)) })
	s.trustedKeys, s.Literals = s.OnlyDeclared(), nil
	s.effect = effectOfScript(&s.Script)
	s.size += 2*len(text) + s.Size()
	cfg.scripts.byText.put(string(text), s)
	return s
}

// marker returns the text of a script's marker. It depends on the patterns, as namesLock does.
func (c *Conn) marker(sha string) []byte {
	patterns := strings.Join(c.cfg.Redis.LockKeys(), ",")
	if excluded := c.cfg.Redis.DataKeys(); len(excluded) > 0 { // otherwise the marker is that of older proxies
		patterns += ",," + strings.Join(excluded, ",")
	}
	return []byte("-- redlock-proxy: " + sha + " derives no keys; " + descriptor.SHA([]byte(patterns)))
}

// findMarked returns a script that another proxy has marked, or nil.
func (c *Conn) findMarked(digest []byte) *script {
	conn, err := c.controlConn()
	if err != nil {
		return nil
	}
	sha := strings.ToLower(string(digest))
	if replies, _ := conn.Ask([]string{"SCRIPT", "EXISTS", descriptor.SHA(c.marker(sha))}); replies[0] != "*1\r\n:1\r\n" {
		return nil
	}
	s := &script{sha: sha, size: scriptOverhead, onlyMarked: true}
	c.cfg.scripts.evaluated.put(sha, s)
	return s
}

// sendScript runs a SCRIPT command on both script caches, or only on the proxy's if the
// data backend is down.
func (c *Conn) sendScript(slot *pipeline.Slot, cmd redcon.Command) {
	if is(cmd.Args[1:], "exists") {
		for _, sha := range cmd.Args[2:] {
			c.shareScript(c.cfg.scripts.bySHA(sha))
		}
	}
	local, _, _ := c.cfg.Admin.Run(c.client, cmd.Args, nil)
	switch local[0] {
	case '*':
		c.hideEvicted(local, cmd.Args[2:])
	case '+':
		c.cfg.scripts.evaluated.forgetSides()
	}
	loaded := c.sendLoaded(cmd.Args)
	if c.commandsWait() && !is(cmd.Args[1:], "flush") || !c.reachable() {
		loaded.shareLater()
		for _, sha := range cmd.Args[2:] {
			c.cfg.scripts.bySHA(sha).shareLater()
		}
		slot.Answer(append(slot.Reply, local...))
		return
	}
	if loaded != nil && !loaded.Derives() && (loaded.trustedKeys || !loaded.namesLock) {
		if conn, err := c.backend(); err == nil {
			conn.Tell(cmd.Args[0], cmd.Args[1], c.marker(loaded.sha))
		}
	}
	c.send(slot, cmd.Raw, &merger{Receiver: slot, merge: func(remote []byte) []byte {
		if remote[0] == '*' && len(remote) == len(local) { // EXISTS: a script must be in both
			for i := range remote {
				remote[i] = min(remote[i], local[i])
			}
		}
		return remote
	}})
}

// sendLoaded is learnLoaded, and also sends the script to the other proxies.
func (c *Conn) sendLoaded(args [][]byte) *script {
	s := c.learnLoaded(args)
	if s != nil {
		c.cfg.SendScript(args[2])
	}
	return s
}

// learnLoaded learns the script of SCRIPT LOAD. It returns nil for other subcommands.
func (c *Conn) learnLoaded(args [][]byte) *script {
	if len(args) != 3 || !is(args[1:], "load") {
		return nil
	}
	return c.cfg.learnScript(args[2], &c.cfg.scripts.loaded)
}

// hideEvicted edits a reply to SCRIPT EXISTS, so that clients reload what cannot be routed.
func (c *Conn) hideEvicted(reply []byte, digests [][]byte) {
	const missing = ":0\r\n"
	for i, sha := range digests {
		if s := c.cfg.scripts.bySHA(sha); s == nil || s.onlyMarked {
			copy(reply[len(reply)-(len(digests)-i)*len(missing):], missing)
		}
	}
}
