package commands

import (
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/proxy/internal/scriptkeys"
	"redlock-proxy/resp"
)

// Bounds of the script cache. A client that loads a script expects it to stay;
// Redis keeps all until it restarts. These hold every script of every lock
// library many times over, so only a client that makes a new text for each call
// (tokens spelled out in it, say) reaches them, and then loses the scripts
// longest unused.
const (
	maxScripts     = 10_000
	maxScriptBytes = 64 << 20
)

// Scripts is the script cache of the process, known by text and by SHA1. It is
// safe for concurrent use.
type Scripts struct {
	mu     sync.RWMutex
	bySHA  map[string]*script
	byText map[string]*script
	bytes  int

	uses     atomic.Int64 // a clock that ticks with each use
	machines sync.Pool    // of *machine

	largeRuns chan struct{} // has an element for each, see large_run.go

	parsingLong sync.Mutex // held while a long text is parsed, which can take tens of megabytes
}

// script is a parsed script. It is immutable but for its atomic fields.
type script struct {
	sha      string
	main     *lua.Func
	template *template    // its table for any arguments; nil if there is none
	typed    *typedCall   // nil if only a run tells whether it needs the register
	refused  *fault.Error // why it cannot be run; nil if it can
	readOnly bool         // it declares that it writes nothing
	tx       *transaction // it is one, and no text

	derived *scriptkeys.Script // see derivedKeysOf

	text     string // its key in Scripts.byText; empty if it was not parsed
	bytes    int    // what it takes in the cache
	used     atomic.Int64
	machines *sync.Pool

	transacts atomic.Bool // see [Command.Transacts]
}

// NewScripts returns an empty cache.
func NewScripts() *Scripts {
	s := &Scripts{bySHA: make(map[string]*script), byText: make(map[string]*script)}
	s.largeRuns = make(chan struct{}, runtime.GOMAXPROCS(0))
	s.machines.New = func() any { return newMachine() }
	return s
}

// Load parses a script, unless it is known, and returns its SHA1 in lower case.
// A text that is Lua but cannot be run here loads too, and says so when it is
// run. The error's text is that of the reply, "ERR Error compiling script …".
func (s *Scripts) Load(text []byte) (sha string, err error) {
	script, err := s.compile(text)
	if err != nil {
		return "", err
	}
	return script.sha, nil
}

// Refuses reports whether the masters refuse every call of a script, for example because it is too long.
func (s *Scripts) Refuses(text []byte) bool {
	script, err := s.compile(text)
	return err == nil && script.refused != nil
}

// Compile is Load for who is going to run the script.
func (s *Scripts) compile(text []byte) (*script, error) {
	s.mu.RLock()
	script := s.byText[string(text)]
	s.mu.RUnlock()
	if script == nil {
		var err error
		if script, err = s.parse(text); err != nil {
			return nil, err
		}
		script = s.add(script)
	}
	s.use(script)
	return script, nil
}

// parse makes a script of a text.
func (s *Scripts) parse(text []byte) (*script, error) {
	sha := descriptor.SHA(text)
	if known := s.get([]byte(sha)); known != nil { // too long to be known by text
		return known, nil
	}
	if len(text) > scriptkeys.MaxText {
		s.parsingLong.Lock()
		defer s.parsingLong.Unlock()
	}
	script, err := parseScript(text)
	if err != nil {
		return nil, err
	}
	// Most scripts take less than perByte for each byte of their text. Beyond MaxText, a script counts only
	// with what it really takes, so that a few dozen scripts for the data backend do not evict those of the locks.
	const perScript, perByte = 1 << 10, 48
	script.sha, script.machines, script.bytes = sha, &s.machines, perScript
	if script.refused == nil {
		script.text = string(text)
		script.bytes += max(perByte*min(len(text), scriptkeys.MaxText), 2*len(text)+script.main.Size())
	}
	if script.derived != nil {
		script.bytes += script.derived.Size()
	}
	return script, nil
}

// add puts a script into the cache, and returns the one that is there.
func (s *Scripts) add(script *script) *script {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.bySHA[script.sha]; known != nil {
		return known
	}
	if len(s.bySHA) >= maxScripts || s.bytes+script.bytes > maxScriptBytes {
		s.evict()
	}
	s.bySHA[script.sha] = script
	if script.text != "" {
		s.byText[script.text] = script
	}
	s.bytes += script.bytes
	return script
}

// evict makes room: the eighth of the scripts that was not used for longest
// goes, and more until the rest takes at most seven eighths of the bytes.
func (s *Scripts) evict() {
	all := slices.Collect(maps.Values(s.bySHA))
	// Their uses go on meanwhile, so the order is taken from a copy.
	used := make(map[*script]int64, len(all))
	for _, script := range all {
		used[script] = script.used.Load()
	}
	slices.SortFunc(all, func(a, b *script) int { return int(used[a] - used[b]) })
	for i, script := range all {
		if i >= (len(all)+7)/8 && s.bytes <= maxScriptBytes/8*7 {
			return
		}
		delete(s.bySHA, script.sha)
		delete(s.byText, script.text)
		s.bytes -= script.bytes
	}
}

func (s *Scripts) use(script *script) { script.used.Store(s.uses.Add(1)) }

// Get returns the script with a SHA1, in any case, and nil if it is not known.
// It counts as a use.
func (s *Scripts) get(sha []byte) *script {
	script := s.find(sha)
	if script != nil {
		s.use(script)
	}
	return script
}

// Exists reports whether a SHA1 is known, without counting as a use.
func (s *Scripts) Exists(sha []byte) bool { return s.find(sha) != nil }

// Text returns the script with a SHA1, or "" if it is not known.
func (s *Scripts) Text(sha []byte) string {
	if script := s.find(sha); script != nil {
		return script.text
	}
	return ""
}

func (s *Scripts) find(sha []byte) *script {
	var buf [descriptor.SHALength]byte
	folded := resp.Fold(buf[:], sha)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.bySHA[string(folded)]
}

// Len returns the number of cached scripts.
func (s *Scripts) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.bySHA)
}

// Flush forgets all scripts. Runs that have begun go on.
func (s *Scripts) Flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.bySHA)
	clear(s.byText)
	s.bytes = 0
}
