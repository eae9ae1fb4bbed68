package deploy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"redlock-proxy/integration/internal/harness"
)

type object = map[string]any

// kubelet runs the chart's pods of one namespace as local processes, with the arguments,
// variables, volumes and probes of their specifications. A relay stands for a master's DNS name.
type kubelet struct {
	*controlPlane
	t       *testing.T
	path    string            // of the namespace in the API
	root    string            // directory of the volumes
	images  map[string]string // the proxy's binaries, by image tag
	running sync.WaitGroup

	mu    sync.Mutex
	pods  map[types.UID]*localPod
	names map[string]*harness.Relay // by pod name
	stale time.Duration             // how long a name keeps its old address
}

// localPod is a pod whose process has started.
type localPod struct {
	corev1.Pod
	process      *harness.Process
	port, status string
	env          []string
	started      time.Time

	// The kubelet's mutex guards these.
	ready, deleted bool
	losesVolume    bool // when it stops
}

func (p *localPod) isMaster() bool { return isMaster(p.Pod) }

func startKubelet(n namespace, images map[string]string) *kubelet {
	t := n.t
	k := &kubelet{controlPlane: n.controlPlane, t: t, path: n.path, root: t.TempDir(), images: images, stale: defaultStale,
		pods: map[types.UID]*localPod{}, names: map[string]*harness.Relay{}}
	k.running.Go(func() {
		for pause(t.Context(), 200*time.Millisecond) {
			k.report(k.sync())
		}
	})
	t.Cleanup(k.close)
	return k
}

// pause reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func (k *kubelet) report(err error) {
	if err != nil {
		k.t.Errorf("kubelet: %v", err)
	}
}

func (k *kubelet) close() {
	k.running.Wait()
	for _, p := range k.pods {
		if p.process.Kill(); k.t.Failed() && !p.isMaster() {
			k.t.Logf("%s:\n%s", p.Name, p.process.Log())
		}
	}
	for _, name := range k.names {
		name.Close()
	}
}

// sync starts new pods and notes deletions.
func (k *kubelet) sync() error {
	var list corev1.PodList
	if err := k.call("GET", k.path+"/pods", nil, &list); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, pod := range list.Items {
		if p := k.pods[pod.UID]; p != nil {
			p.deleted = pod.DeletionTimestamp != nil
		} else if err := k.start(&localPod{Pod: pod}); err != nil {
			return fmt.Errorf("start %s: %w", pod.Name, err)
		}
	}
	return nil
}

// start binds a pod and starts its process. k.mu is held.
func (k *kubelet) start(p *localPod) error {
	binding := object{"metadata": object{"name": p.Name}, "target": object{"name": p.Name}}
	if err := k.call("POST", k.path+"/pods/"+p.Name+"/binding", binding, nil); err != nil {
		return err
	}
	p.port, p.status, p.started = freePort(k.t), freePort(k.t), time.Now()
	command, err := k.command(p)
	if err != nil {
		return err
	}
	if p.process, err = harness.Start(command[0], command[1:], p.env...); err != nil {
		return err
	}
	if k.pods[p.UID] = p; p.isMaster() {
		name := k.name(p.Name)
		time.AfterFunc(k.stale, func() { name.Retarget("127.0.0.1:" + p.port) })
	}
	k.running.Go(func() { k.report(k.supervise(p)) })
	return nil
}

// find returns the pods that are not being deleted and match.
func (k *kubelet) find(match func(*localPod) bool) (found []*localPod) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.pods {
		if !p.deleted && match(p) {
			found = append(found, p)
		}
	}
	return found
}

// dial stands for the Service, and chooses a ready proxy at random.
func (k *kubelet) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if address == proxyService {
		proxies := k.find(func(p *localPod) bool { return !p.isMaster() && p.ready })
		if len(proxies) == 0 {
			return nil, errors.New("no proxy is ready")
		}
		address = "127.0.0.1:" + proxies[rand.IntN(len(proxies))].port
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (k *kubelet) masterAddress(pod string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.name(pod).Addr()
}

func (k *kubelet) setStale(d time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stale = d
}

func (k *kubelet) discardVolume(pod string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.pods {
		p.losesVolume = p.losesVolume || p.Name == pod
	}
}

// name returns the relay of a master. It first leads to a closed port. k.mu is held.
func (k *kubelet) name(pod string) *harness.Relay {
	if k.names[pod] == nil {
		relay, err := harness.StartRelay("127.0.0.1:" + freePort(k.t))
		must(k.t, err)
		k.names[pod] = relay
	}
	return k.names[pod]
}

// command returns the pod's command line, and sets its environment.
func (k *kubelet) command(p *localPod) ([]string, error) {
	c := p.Spec.Containers[0]
	replacements, err := k.mount(p)
	if err != nil {
		return nil, err
	}
	for _, v := range c.Env {
		if v.Value, err = k.value(v); err != nil {
			return nil, err
		}
		p.env = append(p.env, v.Name+"="+strings.NewReplacer(replacements...).Replace(v.Value))
		replacements = append(replacements, "$("+v.Name+")", v.Value)
	}
	if !p.isMaster() {
		_, tag, _ := strings.Cut(c.Image, ":")
		return []string{k.images[tag], "--listen", "127.0.0.1:" + p.port, "--metrics-addr", "127.0.0.1:" + p.status}, nil
	}
	command := slices.Concat(c.Command, c.Args)
	for i := range command {
		command[i] = strings.NewReplacer(replacements...).Replace(command[i])
	}
	return append(command, "--bind", "127.0.0.1", "--port", p.port, "--dir", k.volume(p.Name)), os.MkdirAll(k.volume(p.Name), 0o700)
}

// volume is the directory of a master's persistent volume.
func (k *kubelet) volume(pod string) string { return filepath.Join(k.root, pod) }

func (k *kubelet) secret(name string) (map[string][]byte, error) {
	var secret corev1.Secret
	err := k.call("GET", k.path+"/secrets/"+name, nil, &secret)
	return secret.Data, err
}

func (k *kubelet) value(v corev1.EnvVar) (string, error) {
	switch {
	case v.ValueFrom != nil:
		data, err := k.secret(v.ValueFrom.SecretKeyRef.Name)
		return string(data[v.ValueFrom.SecretKeyRef.Key]), err
	case v.Name == "REDLOCK_MASTERS":
		var addresses []string
		for master := range strings.SplitSeq(v.Value, ",") {
			pod, _, _ := strings.Cut(master, ".")
			addresses = append(addresses, k.name(pod).Addr())
		}
		return strings.Join(addresses, ","), nil
	}
	return v.Value, nil
}

// mount writes the pod's Secrets and ConfigMaps. It returns pairs of mount path and directory.
func (k *kubelet) mount(p *localPod) (paths []string, err error) {
	for _, m := range p.Spec.Containers[0].VolumeMounts {
		v := p.Spec.Volumes[slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]
		files, err := k.files(v)
		if err != nil {
			return nil, err
		}
		dir := filepath.Join(k.root, string(p.UID), m.Name)
		for name, text := range files {
			writeFile(k.t, dir, name, text)
		}
		paths = append(paths, m.MountPath, dir)
	}
	return paths, nil
}

func (k *kubelet) files(v corev1.Volume) (map[string]string, error) {
	switch {
	case v.ConfigMap != nil:
		var config corev1.ConfigMap
		err := k.call("GET", k.path+"/configmaps/"+v.ConfigMap.Name, nil, &config)
		return config.Data, err
	case v.Secret != nil:
		data, err := k.secret(v.Secret.SecretName)
		files := map[string]string{}
		for name, text := range data {
			files[name] = string(text)
		}
		return files, err
	}
	return nil, nil
}

// supervise probes a pod until it is deleted, and then stops it.
func (k *kubelet) supervise(p *localPod) error {
	c := p.Spec.Containers[0]
	probe, streak, due := c.StartupProbe, int32(0), time.Now()
	err := k.setReady(p, false)
	for err == nil && pause(k.t.Context(), 100*time.Millisecond) {
		switch ready, deleted := k.state(p); {
		case deleted:
			return k.stop(p)
		case !p.process.Alive():
			return fmt.Errorf("%s has exited, and would be restarted:\n%s", p.Name, p.process.Log())
		case time.Now().Before(due):
		case probe == c.StartupProbe:
			if due = due.Add(time.Duration(probe.PeriodSeconds) * time.Second); p.passes(probe) {
				probe, due = c.ReadinessProbe, time.Now()
			}
		default:
			due = due.Add(time.Duration(probe.PeriodSeconds) * time.Second)
			if streak++; p.passes(probe) == ready {
				streak = 0
			} else if ready && streak >= probe.FailureThreshold || !ready && streak >= probe.SuccessThreshold {
				streak, err = 0, k.setReady(p, !ready)
			}
		}
	}
	return err
}

func (k *kubelet) state(p *localPod) (ready, deleted bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return p.ready, p.deleted
}

func (p *localPod) passes(probe *corev1.Probe) bool {
	if probe.Exec != nil {
		cmd := exec.Command(probe.Exec.Command[0], slices.Concat([]string{"-p", p.port}, probe.Exec.Command[1:])...)
		cmd.Env = p.env
		return cmd.Run() == nil
	}
	response, err := http.Get("http://127.0.0.1:" + p.status + probe.HTTPGet.Path)
	if err != nil {
		return false
	}
	return response.Body.Close() == nil && response.StatusCode == http.StatusOK
}

func (k *kubelet) setReady(p *localPod, ready bool) error {
	k.mu.Lock()
	p.ready = ready
	k.mu.Unlock()
	status := corev1.ConditionFalse
	if ready {
		status = corev1.ConditionTrue
	}
	k.t.Logf("%s %s: ready %v after %v", time.Now().Format(time.TimeOnly), p.Name, ready, time.Since(p.started).Round(time.Second))
	condition := object{"type": corev1.PodReady, "status": status, "lastTransitionTime": time.Now().UTC().Format(time.RFC3339)}
	return k.call("PATCH", k.path+"/pods/"+p.Name+"/status", object{"status": object{"phase": corev1.PodRunning, "conditions": []object{condition}}}, nil)
}

func (k *kubelet) stop(p *localPod) error {
	p.process.Signal(syscall.SIGTERM)
	_, err := p.process.Wait(time.Duration(*p.Spec.TerminationGracePeriodSeconds) * time.Second)
	k.mu.Lock()
	defer k.mu.Unlock()
	if p.losesVolume {
		err = errors.Join(err, os.RemoveAll(k.volume(p.Name)))
	}
	return errors.Join(err, k.call("DELETE", k.path+"/pods/"+p.Name, object{"gracePeriodSeconds": 0}, nil))
}
