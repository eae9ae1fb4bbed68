package proxy

import (
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

// subscribeToTasks subscribes to the channels of the first n tasks, in one command.
func subscribeToTasks(t *testing.T, c *realredis.Conn, n int) {
	t.Helper()
	command := []string{"SUBSCRIBE"}
	for i := range n {
		command = append(command, "celery-task-meta-"+strconv.Itoa(i))
	}
	if got := c.Do(command)[0]; strings.HasPrefix(got, "-") {
		t.Fatalf("SUBSCRIBE of %d channels: got %q", n, got)
	}
	for range n - 1 {
		c.Next()
	}
}

// Celery's result backend subscribes to one channel for each pending task.
func TestAConnectionCanSubscribeToAChannelPerTask(t *testing.T) {
	const tasks = 20_000
	_, addr := serveData(t)
	subscriber, other := realredis.Dial(t, addr, 2), realredis.Dial(t, addr, 2)
	subscribeToTasks(t, subscriber, tasks)

	last := "celery-task-meta-" + strconv.Itoa(tasks-1)
	other.Do([]string{"PUBLISH", last, "done"})
	if got := subscriber.Next(); !strings.HasSuffix(got, last+"\r\n$4\r\ndone\r\n") {
		t.Errorf("got %q, want the last task's message", got)
	}
	if got := subscriber.Do([]string{"SUBSCRIBE", last})[0]; !strings.HasSuffix(got, ":20000\r\n") {
		t.Errorf("repeating a subscription at the limit: got %q, want the same count", got)
	}
	for _, command := range [][]string{{"PUBSUB", "CHANNELS", "news*"}, {"SUBSCRIBE", "redisson_lock__channel:{lock:a}"}} {
		if got := other.Do(command)[0]; strings.HasPrefix(got, "-") {
			t.Errorf("%s beside a connection at its limit: got %q", command, got)
		}
	}
}
