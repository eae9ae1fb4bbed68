package deploy

import (
	"errors"
	"regexp"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// directConnections are the services' code before the walk-through, and after its way back.
var directConnections = map[string]string{
	"python": `r = redis.Redis(host="cache", password=password)`,
	"java": `Config config = new Config();
		config.setPassword(password).useSingleServer().setAddress("redis://cache:6379");
		RedissonClient redisson = Redisson.create(config);`,
}

var serviceLocks = map[string]string{"python": "lock:invoices lock:tax:4711", "java": "lock:shipping lock:stock:4711"}

// service is one of the two programs in testdata. It holds one lock for its whole life, and prints
// "holding" whenever it has confirmed that. Two more threads contend for another lock and use the cache,
// and print "cycle" each time. A failed command prints "error". A lost lock or a second holder ends it.
type service struct{ *harness.Process }

var serviceError = regexp.MustCompile(`(?m)^error .*`)

// deploy replaces a service with one that connects by the given code. The page does that only while
// all locks are on cache, where the old service's locks are deleted to save the wait for their expiry.
func (w *walkThrough) deploy(language, connection string) {
	w.t.Helper()
	if old, running := w.services[language]; running {
		w.checkErrors(language, old)
		old.Kill()
		w.machines["cache"].run(shellPreamble + "redis-cli del " + serviceLocks[language])
	}
	command := []string{"../clients/python/.venv-redis8/bin/python", "-u", "testdata/billing.py", existingPassword, connection}
	if language == "java" {
		source := strings.Replace(readFile(w.t, "testdata/Orders.java"), "// CONNECTION", connection, 1)
		command = []string{"java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", redissonTarget + "lib/*",
			writeFile(w.t, w.t.TempDir(), "Orders.java", source), existingPassword}
	}
	w.services[language] = service{w.startOnApp(command...)}
}

func (w *walkThrough) deployDirectClients() {
	w.t.Helper()
	for language, connection := range directConnections {
		w.deploy(language, connection)
	}
	w.awaitServices()
}

// awaitServices waits until each service has confirmed its lock and completed a cycle, both after this call.
func (w *walkThrough) awaitServices() {
	w.t.Helper()
	for language, s := range w.services {
		seen := len(s.Log())
		err := harness.Eventually(2*time.Minute, func() error {
			if !s.Alive() {
				return harness.ErrEnded
			}
			// The first of each line may report a command from before this call.
			if since := s.Log()[seen:]; strings.Count(since, "holding\n") < 2 || strings.Count(since, "cycle\n") < 3 {
				return errors.New("it has made no progress")
			}
			return nil
		})
		if err != nil {
			w.t.Fatalf("the %s service: %v\n%s", language, err, strings.NewReplacer("holding\n", "", "cycle\n", "").Replace(s.Log()))
		}
	}
}

// checkErrors requires that a service has seen no failed command.
func (w *walkThrough) checkErrors(language string, s service) {
	w.t.Helper()
	if lines := serviceError.FindAllString(s.Log(), -1); len(lines) > 0 {
		w.t.Errorf("the %s service got errors:\n%s", language, strings.Join(lines, "\n"))
	}
}
