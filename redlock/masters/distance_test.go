package masters

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/health"
)

func TestHealthReportsMastersThatAreTooFar(t *testing.T) {
	t.Parallel()
	c := openClusterWith(t, 20*time.Millisecond, startDistant(t, 30*time.Millisecond).front)
	realredis.Await(t, "the distance is reported", func() bool {
		h := c.verdict().Summary()
		return h.Tone == health.NoLocks && strings.Contains(h.Sentence, "too long for --op-timeout 20ms")
	})
}

func TestScrubReusesItsConnection(t *testing.T) {
	t.Parallel()
	s := realredis.Run(t)
	awaitVoters(t, openCluster(t, s), "1", "")
	client, reused := clientOf(t, s), regexp.MustCompile(`name=redlock-proxy-scan age=[1-9]\d* idle=0 `)
	realredis.Await(t, "an old connection is used again", func() bool {
		list, _ := do(t, client, "CLIENT", "LIST").ToString()
		return reused.MatchString(list)
	})
}
