package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"
)

// A workload is an application whose clients have their default settings. It submits numbered jobs
// through its first address, and works on them through the second. It reports these lines:
//
//	accepted JOB          the library has confirmed the submission
//	rejected JOB MESSAGE  the submission has failed
//	done JOB              the job has run
//	error MESSAGE         the application has seen another error
type workload struct {
	name      string
	lockKeys  string
	flags     []string      // what the manual tells the users of this client to set
	distance  time.Duration // from the second address to the data, in each direction
	loadsOnce string        // the files of the scripts that it loads once, and never sends again
	start     func(t *testing.T, addrs [2]string, report func(line string)) (submit func(job int))
}

func installWorkloads(t *testing.T) []workload {
	bullMQ, groupMQ := installApp(t, "bullmq", "npm", "--version"), installApp(t, "groupmq", "npm", "--version")
	django := installApp(t, "django", "python3", "-c", "import venv, ensurepip")
	dataWait := []string{"--data-wait", "10s"}
	return []workload{
		{name: "BullMQ", lockKeys: "lock:*", flags: dataWait, start: nodeWorkload(filepath.Join(bullMQ, "flows.cjs"))},
		{
			name: "GroupMQ", lockKeys: "lock:*", flags: dataWait, start: nodeWorkload(filepath.Join(groupMQ, "jobs.cjs")),
			loadsOnce: filepath.Join(groupMQ, "node_modules/groupmq/dist/lua/*.lua"),
		},
		{name: "Celery", lockKeys: "lock:*,unacked_mutex", flags: dataWait, start: celeryWorkload(django)},
		// The distance lets a grant overtake an invalidation, unless the proxy orders them.
		{name: "rueidis", lockKeys: "lock:*", distance: 10 * time.Millisecond, start: startAccount},
	}
}

func workloadEnv(addrs [2]string) []string {
	return []string{"PRODUCER_URL=redis://" + addrs[0], "WORKER_URL=redis://" + addrs[1]}
}

func nodeWorkload(script string) func(*testing.T, [2]string, func(string)) func(int) {
	return func(t *testing.T, addrs [2]string, report func(string)) func(int) {
		return startLineProgram(t, script, []string{"node", script}, workloadEnv(addrs), report)
	}
}

func celeryWorkload(folder string) func(*testing.T, [2]string, func(string)) func(int) {
	return func(t *testing.T, addrs [2]string, report func(string)) func(int) {
		env := append(workloadEnv(addrs), "PYTHONPATH="+folder, "PYTHONDONTWRITEBYTECODE=1")
		worker := startApp(t, env, filepath.Join(folder, ".venv/bin/celery"), "-A", "celery_jobs", "worker", "--concurrency", "2")
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("the worker at %s:\n%s", addrs[1], tail(worker.Log(), 30))
			}
		})
		producer := []string{filepath.Join(folder, ".venv/bin/python"), filepath.Join(folder, "celery_jobs.py")}
		return startLineProgram(t, "the producer at "+addrs[0], producer, env, report)
	}
}

// account is a balance that two rueidis clients cache, and increase under a lock.
// They retry lock commands, as the manual advises.
type account struct {
	clients [2]retryableRueidis
	report  func(line string)

	mu        sync.Mutex // guards confirmed
	confirmed int64      // the balance that was last written
}

func startAccount(t *testing.T, addrs [2]string, report func(string)) func(int) {
	a := &account{report: report}
	for i, addr := range addrs {
		client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		a.clients[i] = retryableRueidis{rueidisClient{client, rueidis.NewLuaScriptRetryable(releaseScript)}}
	}
	var jobs sync.WaitGroup
	t.Cleanup(jobs.Wait)
	running := make(chan struct{}, jobsAtOnce)
	return func(job int) {
		jobs.Go(func() {
			running <- struct{}{}
			defer func() { <-running }()
			if err := a.runJob(t.Context(), job); err != nil {
				report(fmt.Sprint("rejected ", job, " ", err))
				return
			}
			report(fmt.Sprint("accepted ", job))
			report(fmt.Sprint("done ", job))
		})
	}
}

// runJob fills the second client's cache, and then lets each client deposit.
func (a *account) runJob(ctx context.Context, job int) error {
	if _, err := cachedBalance(ctx, a.clients[1]); err != nil {
		return err
	}
	for i, client := range a.clients {
		if err := a.deposit(ctx, client, fmt.Sprint(job, ":", i)); err != nil {
			return err
		}
	}
	return nil
}

func (a *account) deposit(ctx context.Context, c retryableRueidis, token string) error {
	const lock = "lock:balance"
	for {
		held, err := c.Acquire(ctx, lock, token, 30*time.Second)
		if err != nil {
			return err
		}
		if held {
			break
		}
		time.Sleep(5 * time.Millisecond)
	}
	defer func() {
		if released, err := c.Release(ctx, lock, token); err != nil {
			a.report("error " + err.Error())
		} else if !released {
			a.report("error lost lock")
		}
	}()
	balance, err := cachedBalance(ctx, c)
	if err != nil {
		return err
	}
	if err := c.Do(ctx, c.B().Set().Key("balance").Value(strconv.FormatInt(balance+1, 10)).Build()).Error(); err != nil {
		return err
	}
	a.confirm(balance + 1)
	return nil
}

// confirm reports an update that did not build on the previous one.
func (a *account) confirm(balance int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if balance <= a.confirmed {
		a.report("error lost update")
	}
	a.confirmed = balance
}

func cachedBalance(ctx context.Context, c rueidis.Client) (int64, error) {
	balance, err := c.DoCache(ctx, c.B().Get().Key("balance").Cache(), time.Hour).AsInt64()
	if rueidis.IsRedisNil(err) {
		return 0, nil
	}
	return balance, err
}
