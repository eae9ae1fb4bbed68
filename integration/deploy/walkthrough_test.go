package deploy

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/sample"
	"redlock-proxy/integration/internal/tier"
)

const walkThroughPage = "../../docs/production.md"

// walkThrough is a reader who follows the page.
type walkThrough struct {
	*site
	services map[string]service // by language
	// before has what the page's prose asks for ahead of a command, by the command's beginning.
	before map[string]func()
}

// TestWalkThrough runs all code of the production page, unchanged, on seven machines with systemd and
// the Debian package. Real Redisson and redis-py services must keep their locks throughout.
func TestWalkThrough(t *testing.T) {
	tier.Set(t, tier.Package)
	requireTools(t, "prometheus", "promtool")
	installRedisson(t)
	runIn(t, ".", "env", "INSTALL_ONLY=1", "VENVS=redis8", "../clients/python/run.sh")
	w := &walkThrough{site: bootSite(t, release(t)), services: map[string]service{}}
	w.before = map[string]func(){
		"systemctl start redis-server":              w.awaitAlert,
		"redis-cli -p 6380 redlock move masters":    func() { w.expectLocksOnCache(2) },
		"redis-cli -p 6380 redlock locks":           func() { w.expectLocksOnCache(0) },
		"systemctl disable --now redlock-proxy":     w.returnToTheBackend,
		`echo "$REDISCLI_AUTH" | install -m 600 -o`: func() { w.machines["app"].run("useradd --create-home reports") },
	}
	w.deployDirectClients()
	for _, step := range parseWalkThrough(t, readFile(t, walkThroughPage)) {
		w.follow(step)
	}
	for command := range w.before {
		t.Errorf("the page lacks a command that begins with %q", command)
	}
	for language, s := range w.services {
		w.checkErrors(language, s)
	}
}

func (w *walkThrough) follow(step *pageStep) {
	switch step.language {
	case "":
		w.runCommands(step)
	case "ini":
		w.uncomment(step.code)
	case "python", "java":
		w.deploy(step.language, step.code)
	case "crontab":
		w.runCronJob(step.code)
	case "yaml":
		w.startPrometheus(step.code)
	default:
		w.t.Fatalf("this test cannot follow a block of %s", step.language)
	}
	if step.language != "python" { // the next block deploys the other service
		w.awaitServices()
	}
}

var buildCommand = regexp.MustCompile(`^integration/deploy/release/release\.sh [\d.]+ linux/amd64$`)

func (w *walkThrough) runCommands(step *pageStep) {
	if step.prompt == "checkout" {
		if len(step.commands) != 1 || !buildCommand.MatchString(step.commands[0].text) {
			w.t.Fatalf("got %v, want the command that has built this test's package", step.commands)
		}
		return
	}
	for _, h := range w.named(step.prompt) {
		shell := shellPreamble
		for _, command := range step.commands {
			w.prepareFor(command.text)
			w.runCommand(h, shell, command)
			if strings.HasPrefix(command.text, "cd ") {
				shell += command.text + "\n"
			}
		}
	}
}

func (w *walkThrough) prepareFor(command string) {
	for start, prepare := range w.before {
		if strings.HasPrefix(command, start) {
			delete(w.before, start)
			prepare()
		}
	}
}

// repeatable matches the commands that only read a state which is still changing.
var repeatable = regexp.MustCompile(`^redis-cli (ping|-p 6380 redlock (status|locks))$`)

// runCommand requires that a command succeeds, and prints what the page shows.
func (w *walkThrough) runCommand(h *systemdHost, shell string, command pageCommand) {
	var patience time.Duration
	if repeatable.MatchString(command.text) {
		patience = time.Minute
	}
	must(w.t, harness.Poll(patience, time.Second, func() error {
		out, err := h.try(shell + command.text)
		if err != nil {
			return err
		}
		if len(command.output) > 0 && !sample.Matches(lineNumber.ReplaceAllString(out, ""), command.output, variableOutput) {
			return fmt.Errorf("%s: got\n%s\nwant\n%s", command.text, out, strings.Join(command.output, "\n"))
		}
		w.t.Logf("%s$ %s", h.name, command.text)
		return nil
	}))
}

// uncomment enables lines that the proxies' environment files must have as comments.
func (w *walkThrough) uncomment(settings string) {
	for _, h := range w.named("proxies") {
		for line := range strings.FieldsSeq(settings) {
			h.run(`number=$(grep -nFx ` + shellQuote("#"+line) + ` /etc/redlock-proxy/env | cut -d : -f 1)
				sed -i "${number}s/^#//" /etc/redlock-proxy/env`)
		}
	}
}

// expectLocksOnCache counts the services' permanent locks on the data backend.
func (w *walkThrough) expectLocksOnCache(want int) {
	w.machines["cache"].expect("REDISCLI_AUTH="+existingPassword+" redis-cli exists lock:invoices lock:shipping", fmt.Sprint(want))
}

func (w *walkThrough) returnToTheBackend() {
	w.expectLocksOnCache(2)
	w.deployDirectClients()
}

// runCronJob lets cron check the line, and runs its command as cron would. The second run stands
// for another host, and the third must show a real failure.
func (w *walkThrough) runCronJob(line string) {
	app := w.machines["app"]
	app.run("systemctl stop cron; printf %s " + shellQuote(line) + " | crontab -u reports -")
	app.run(`printf '%s\n' '#!/bin/sh' 'echo report' | install /dev/stdin /usr/local/bin/nightly-report`)
	command := strings.SplitN(line, " ", 6)[5]
	job := "runuser -u reports -- env -i HOME=/home/reports PATH=/usr/bin:/bin sh -c " + shellQuote(command)
	app.expect(job, "report")
	if out := app.run(job); !strings.Contains(out, `"cron:nightly-report" is held by`) || strings.Contains(out, "\n") {
		w.t.Fatalf("the second run printed %q, want only the lock's holder", out)
	}
	if out, err := app.try("echo wrong >~reports/.redlock-password; " + job); err == nil {
		w.t.Fatalf("the job succeeded with a wrong password: %s", out)
	}
}

// startPrometheus runs Prometheus with the page's configuration and the package's alerts.
func (w *walkThrough) startPrometheus(config string) {
	dir := w.t.TempDir()
	config = strings.Replace(config, "/usr/share/", "/proc/"+w.machines["app"].init+"/root/usr/share/", 1)
	file := writeFile(w.t, dir, "prometheus.yml", "global: {evaluation_interval: 1s}\n"+config)
	runIn(w.t, dir, "promtool", "check", "config", file)
	w.startOnApp("prometheus", "--config.file", file, "--storage.tsdb.path", dir+"/data", "--web.listen-address", "127.0.0.1:9090")
	w.awaitOnBothProxies("redlock_proxy_recovery_wait_seconds == 0")
}

// awaitAlert waits until the drill's alert is pending. It would fire two minutes later.
func (w *walkThrough) awaitAlert() {
	w.awaitOnBothProxies(`ALERTS{alertname="RedlockNoMasterToSpare"}`)
}

func (w *walkThrough) awaitOnBothProxies(query string) {
	w.machines["app"].await("curl --silent http://127.0.0.1:9090/api/v1/query --data-urlencode "+shellQuote("query=count("+query+")"), `,"2"]`)
}
