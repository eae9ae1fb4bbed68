package property

import (
	"testing"

	"redlock-proxy/internal/testenv/expected"
)

// attribute counts an expected failure. The sequence continues.
func (r *run) attribute(f expected.Failure) {
	r.logf("expected failure: %s", f)
	r.attributed[f]++
}

func TestRevertedWatchStillFails(t *testing.T) {
	t.Parallel()
	exec := func(watcherAddr, writerAddr string) reply {
		watcher, writer := dial(t, watcherAddr), dial(t, writerAddr)
		expect(t, watcher.do("WATCH", "key"), "+OK")
		expect(t, writer.do("SADD", "key", "a"), ":1")
		expect(t, writer.do("SPOP", "key"), `"a"`)
		return watcher.pipeline([][]string{{"MULTI"}, {"EXISTS", "key"}, {"EXEC"}})[2]
	}
	redis, proxies := startRedis(t), startProxiesWith(t, nil, startRedis(t), startRedis(t), startRedis(t)).proxyAddrs
	expect(t, exec(redis, redis), "*nil")
	if got := exec(proxies[0], proxies[1]); got.String() != "*[:0]" {
		t.Errorf("EXEC replied %v; if %q is fixed, delete it", got, expected.RevertedWatch)
	}
	expect(t, exec(proxies[0], proxies[0]), "*nil")
}
