package deploy

import (
	"slices"
	"sync"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestControllers runs the scenarios that need no containers, for machines that cannot run
// TestCluster. Each has a namespace of its own, and four run at a time.
func TestControllers(t *testing.T) {
	tier.Set(t, tier.Controllers)
	requireTools(t, "kubectl")
	images := buildImages(t)
	c := startControlPlane(t)
	control, err := harness.StartRedis(t.TempDir(), "--appendonly", "yes", "--appendfsync", "always")
	must(t, err)
	t.Cleanup(control.Kill)
	var running sync.WaitGroup
	slots := make(chan struct{}, 4)
	for _, s := range slices.Concat(mainScenarios(), separateScenarios(), disruptiveScenarios()) {
		if s.needsContainers {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(s.name, func(t *testing.T) {
				n := namespace{c, t, s.name, c.createNamespace(t, s.name)}
				s.play(&installation{namespace: n, podRunner: startKubelet(n, images), control: control.Addr()})
			})
		})
	}
	running.Wait()
}
