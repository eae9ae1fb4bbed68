package data

import (
	"net"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/replication"
	"redlock-proxy/internal/testenv/realredis"
)

func TestReplicasAreCountedOnceInfoIsPermitted(t *testing.T) {
	conn, err := net.Dial("tcp", realredis.Run(t).Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	s := server{noInfo: true, run: replication.NewServer("")}
	for _, age := range []time.Duration{reportInterval, deniedReportInterval} {
		s.reportedAt = time.Now().Add(-age)
		if err := s.report(&dial.Conn{Conn: conn}); err != nil {
			t.Fatal(err)
		}
		if _, _, known := s.run.Reported(); known != (age == deniedReportInterval) || known == s.noInfo {
			t.Errorf("%v after a denial: got known = %v and noInfo = %v", age, known, s.noInfo)
		}
	}
}
