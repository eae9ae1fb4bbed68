package status

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/finding"
)

// Server serves what operators and their tools look at: the status page,
// /metrics, /healthz (the process is alive) and /readyz (held locks can be extended).
type Server struct {
	http     http.Server
	journal  *Journal
	password atomic.Pointer[string]

	page   *statusPage // nil: off
	ctx    context.Context
	cancel context.CancelFunc
}

// Options are what a [Server] shows, and to whom.
type Options struct {
	Page      bool          // the page at /
	LocalPage bool          // other machines do not get it
	Password  string        // for the page and the metrics; empty: none
	OpTimeout time.Duration // after which a command fails
	Profiles  http.Handler  // serves /debug/pprof/, behind the password; nil: off
}

// NewServer returns a server that shows what is in a journal.
func NewServer(j *Journal, o Options) *Server {
	t := &Server{journal: j}
	t.SetPassword(o.Password)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", t.guarded(j.Handler().ServeHTTP))
	mux.HandleFunc("GET /healthz", t.healthz)
	mux.HandleFunc("GET /readyz", t.readyz)
	if o.Page {
		t.page = newStatusPage(t.ctx, j, o.OpTimeout)
		page, live := t.page.ServeHTTP, t.page.live
		if o.LocalPage {
			page, live = localOnly(page), localOnly(live)
		}
		mux.Handle("GET /{$}", t.guarded(page))
		mux.Handle("GET /live", t.guarded(live))
	} else {
		mux.HandleFunc("GET /{$}", index)
	}
	if o.Profiles != nil {
		mux.Handle("GET /debug/pprof/", t.guarded(t.untilShutdown(o.Profiles)))
	}
	t.http = http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(j.cfg.Logger.Handler(), slog.LevelWarn),
	}
	return t
}

// SetPassword replaces [Options.Password] for subsequent requests.
func (s *Server) SetPassword(password string) { s.password.Store(&password) }

// guarded is a handler behind the password, if there is one. The user's name
// does not matter.
func (s *Server) guarded(h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.admits(r) {
			if _, _, tried := r.BasicAuth(); tried {
				s.journal.failures.note(failure{at: time.Now(), kind: "http", reason: reasonAuth, text: "wrong password for the status page or the metrics", client: r.RemoteAddr})
			}
			w.Header().Set("WWW-Authenticate", `Basic realm="redlock-proxy", charset="UTF-8"`)
			plain(w, http.StatusUnauthorized, "authentication required: use the password from --metrics-password-file")
			return
		}
		h(w, r)
	})
}

// localOnly admits this machine, which includes kubectl port-forward. Other loopback addresses do not
// count, because Istio relays the requests of other pods from 127.0.0.6.
func localOnly(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if host, _, _ := net.SplitHostPort(r.RemoteAddr); host != "127.0.0.1" && host != "::1" {
			plain(w, http.StatusForbidden, "The status page shows key names, so only the proxy's own machine gets it. "+
				"Open it at 127.0.0.1, as with kubectl port-forward, or set --metrics-password-file. To show it to everyone, set --status-page=true.")
			return
		}
		h(w, r)
	}
}

// untilShutdown cancels a handler's requests at Shutdown, which would otherwise wait for them.
func (s *Server) untilShutdown(h http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		stop := context.AfterFunc(s.ctx, cancel)
		defer stop()
		h.ServeHTTP(w, r.WithContext(ctx))
	}
}

// admits reports whether a request has the password, or needs none.
func (s *Server) admits(r *http.Request) bool {
	_, password, _ := r.BasicAuth()
	want := *s.password.Load()
	return want == "" || sameSecret([]byte(password), want)
}

// sameSecret compares in a time that tells nothing of want, its length
// included: the digests are compared.
func sameSecret(got []byte, want string) bool {
	a, b := sha256.Sum256(got), sha256.Sum256([]byte(want))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

// Handler is what Serve serves.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Serve answers on ln until Shutdown is called; then it returns nil.
func (s *Server) Serve(ln net.Listener) error {
	if s.page != nil {
		go s.page.history.run(s.ctx)
	}
	if err := s.http.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("status server on %s: %w", ln.Addr(), err)
	}
	return nil
}

// Shutdown lets requests in flight finish, until ctx ends.
func (s *Server) Shutdown(ctx context.Context) error {
	s.journal.Drain()
	s.cancel()
	return s.http.Shutdown(ctx)
}

func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	plain(w, http.StatusOK, "ok")
}

// readyz is for probes, which have no password: without it the sentence, which
// names masters, is left out. Where no new locks can be had, but those that are held
// can be extended, a client is still served best by this proxy.
//
// /readyz?any is also ready while only the data backend serves. It is a query, not a
// path, so that the same probe works after a rollback to a version without it.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	if state, _ := s.journal.readiness.state(); state == stateDraining {
		plain(w, http.StatusServiceUnavailable, "shutting down")
		return
	}
	verdict := s.journal.Verdict()
	for i := range verdict {
		verdict[i].Detail = "" // it names keys
	}
	health, status := verdict.Summary(), http.StatusOK
	if !health.Ready && (!r.URL.Query().Has("any") || !s.journal.dataIsUp()) {
		status = http.StatusServiceUnavailable
	}
	body := health.Tone.String()
	if s.admits(r) {
		body = OneLine(health.Sentence) + "\n" + OneLine(health.Step)
		if s.journal.cfg.Data != nil && !verdict.Has(finding.DataBackend) {
			state, _ := s.journal.cfg.Data.State()
			state, _, _ = strings.Cut(state+" ", ". ") // the further sentences name keys
			body += "\n" + OneLine(strings.TrimSpace(state)) + "."
		}
	}
	plain(w, status, body)
}

func (j *Journal) dataIsUp() (up bool) {
	if j.cfg.Data != nil {
		_, up = j.cfg.Data.State()
	}
	return up
}

func index(w http.ResponseWriter, _ *http.Request) {
	plain(w, http.StatusOK, "redlock-proxy\n\n/metrics  for Prometheus\n/healthz  the process is alive\n/readyz   held locks can be extended")
}

func plain(w http.ResponseWriter, status int, body string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	fmt.Fprintln(w, body)
}
