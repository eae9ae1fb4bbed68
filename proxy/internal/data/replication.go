package data

import (
	"strings"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/replication"
)

// The monitor counts the backend's replicas this often, and less often while it refuses INFO.
const reportInterval, deniedReportInterval = time.Second, time.Minute

// Server returns the server that the monitor found last. It changes after the connections to
// its predecessor have been retired.
func (r *Redis) Server() *replication.Server { return r.current.Load() }

// Epoch returns a positive number that changes whenever another server may have become the backend,
// and whether that server is known to accept commands.
//
// Unlike [Redis.Server], it also changes when a server is lost, because a client can reach the successor
// before the monitor does.
func (r *Redis) Epoch() (epoch uint64, usable bool) {
	epoch = r.changes.Load() + 1
	return epoch, r.outages.Usable()
}

// MayHaveCaches is false while every report of the backend has shown that it tracks keys for no client.
func (r *Redis) MayHaveCaches() bool { return !r.uncached.Load() }

// MayReplicate reports whether a command may send anything to the backend's replicas. One whose
// subcommand is missing, as in the analysis of a script, may.
func (r *Redis) MayReplicate(args [][]byte) bool {
	c := r.find(args)
	if c == nil || c.Write || c.Container {
		return true
	}
	// A command with hidden keys, such as a script, may write unless it is the read-only variant.
	mayWrite := c.Hidden && !strings.HasSuffix(c.Name, "_ro")
	return mayWrite || strings.HasSuffix(c.Name, "publish")
}

// report updates the replica count, and whether the server is loading or tracks keys, if that is due.
func (s *server) report(c *dial.Conn) error {
	interval := reportInterval
	if s.noInfo {
		interval = deniedReportInterval
	}
	if time.Since(s.reportedAt) < interval && !s.loading {
		return nil
	}
	s.reportedAt = time.Now()
	for _, section := range []string{"persistence", "replication", "clients"} {
		reply, err := query(c, dial.AnswerTimeout, "INFO", section)
		if err != nil {
			return err
		}
		s.noInfo = s.noInfo && reply.IsError()
		switch section {
		case "persistence":
			s.loading = infoField(reply, "loading") == "1"
		case "clients":
			s.untracked = infoField(reply, "tracking_clients") == "0"
		}
		s.run.Observe(reply.Text)
	}
	return nil
}
