package deploy

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// packageFormat has the commands that install and remove one kind of package.
type packageFormat struct{ install, remove string }

var (
	debianPackage = packageFormat{"dpkg --install /dist/redlock-proxy_1.2.3_*.deb", "dpkg --remove redlock-proxy"}
	// Debian's rpm does not know that systemd is installed.
	rpmPackage = packageFormat{"rpm --install --nodeps /dist/*.rpm", "rpm --erase redlock-proxy"}
)

const (
	installLastRelease = "dpkg --install /dist/" + harness.LastRelease + ".deb"
	// The service of release 0.8.0 has a dynamic user, which postinst must not take for the package's user.
	installDynamicUser = "dpkg --install /dist/" + harness.NoHandoverRelease + ".deb"
	serviceLog         = "journalctl --unit redlock-proxy --output cat"
	// cli is a client of the service's plaintext port, with the password that the package has generated.
	cli = "REDISCLI_AUTH=$(</etc/redlock-proxy/password) redis-cli "
	// mastersSetting names the servers of startDurableMasters.
	mastersSetting = "REDLOCK_MASTERS=m1:7001,m2:7002,m3:7003"
)

// TestPackageUnderSystemd installs the packages of a release on machines with a real systemd,
// which enforces the unit's sandbox and the permissions of its files.
func TestPackageUnderSystemd(t *testing.T) {
	tier.Set(t, tier.Package)
	dist := release(t)
	packageRelease(t, dist, harness.LastRelease, harness.LastVersion)
	packageRelease(t, dist, harness.NoHandoverRelease, "0.8.0")
	for name, scenario := range map[string]func(*systemdHost){
		"Debian package":  func(h *systemdHost) { h.followChecklist(debianPackage) },
		"RPM":             func(h *systemdHost) { h.followChecklist(rpmPackage) },
		"unresolved name": (*systemdHost).startBeforeNamesResolve,
		"settings":        (*systemdHost).checkSettingsAsTheService,
		"taken port":      (*systemdHost).startOnTakenPort,
		"skipped masters": (*systemdHost).startWithSkippedMasters,
		"RPM scriptlets":  (*systemdHost).failInScriptlets,
		"dynamic user":    func(h *systemdHost) { h.upgradeAndPurge(installDynamicUser, debianPackage.install) },
		"upgrade": func(h *systemdHost) {
			h.upgradeAndPurge(installLastRelease, debianPackage.install, installLastRelease, debianPackage.install)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := bootSystemd(t, dist)
			h.startDurableMasters()
			scenario(h)
		})
	}
}

// packageRelease writes COMMIT.deb, with that release's program, unit and scripts.
// Its own release.sh would compile every Go package again, for the profile.
func packageRelease(t *testing.T, dist, commit, version string) {
	t.Helper()
	source, err := harness.ReleaseSource("../..", commit)
	must(t, err)
	program, err := harness.BuildRelease("../..", commit)
	must(t, err)
	runIn(t, t.TempDir(), "bash", "-euc", `
		deploy=$1/integration/deploy
		install -D "$2" usr/bin/redlock-proxy
		install -Dm644 "$deploy/redlock-proxy.service" -t usr/lib/systemd/system
		install -D "$deploy"/release/{postinst,prerm,postrm} -t DEBIAN
		sed "s/@PACKAGE_VERSION@/$3/; s/@ARCH@/$4/; s/@SIZE@/1/" "$deploy/release/control" >DEBIAN/control
		chmod 755 .
		dpkg-deb --root-owner-group -Znone --build . "$5/$6.deb"`,
		"bash", source, program, version, runtime.GOARCH, dist, commit)
}

// startDurableMasters starts three masters with the password "old". Their names do not resolve yet.
func (h *systemdHost) startDurableMasters() {
	h.run(`for port in 7001 7002 7003; do
		mkdir /var/lib/$port
		systemd-run --quiet --unit master-$port redis-server --port $port --dir /var/lib/$port --requirepass old \
			--appendonly yes --appendfsync always --maxmemory 64mb --maxmemory-policy noeviction
	done`)
}

func (h *systemdHost) resolveMasters() { h.run("echo " + systemdHostIP + " m1 m2 m3 >>/etc/hosts") }

func (h *systemdHost) onMasters(password, command string) {
	h.t.Helper()
	h.run("for port in 7001 7002 7003; do REDISCLI_AUTH=" + password + " redis-cli -e -p $port " + command + "; done")
}

// configure appends settings to the service's file.
func (h *systemdHost) configure(settings ...string) {
	h.run("printf '%s\\n' " + strings.Join(settings, " ") + " >>/etc/redlock-proxy/env")
}

// installSecret installs the output of a command as the manual says.
func (h *systemdHost) installSecret(name, command string) {
	h.t.Helper()
	h.run(command + " >/root/secret; install -m 640 -g redlock-proxy /root/secret /etc/redlock-proxy/" + name)
}

// checkLocks waits for a quorum, and then acquires a lock that a rival must not get.
func (h *systemdHost) checkLocks(client, key string) {
	h.t.Helper()
	h.await(client+"exists "+key+" | sed s/^0$/free/", "free")
	h.expect(client+"set "+key+" mine NX EX 600", "OK")
	h.expect(client+"set "+key+" rival NX EX 600", "")
}

// followChecklist runs the service with a masters' password file, an ACL file and TLS, and rotates each.
func (h *systemdHost) followChecklist(format packageFormat) {
	h.run(format.install)
	h.checkFilesToCopy()
	h.resolveMasters()
	h.installSecret("masters-password", "echo old")
	h.installUsers("first")
	client := h.installCertificate("first") + "--user app --pass first "
	h.configure(mastersSetting, "REDLOCK_MASTERS_PASSWORD_FILE=/etc/redlock-proxy/masters-password",
		"REDLOCK_REQUIREPASS_FILE=", "REDLOCK_ACLFILE=/etc/redlock-proxy/users.acl", "REDLOCK_TLS_PORT=6443",
		"REDLOCK_TLS_AUTH_CLIENTS=no", "REDLOCK_TLS_CERT_FILE=/etc/redlock-proxy/tls.crt", "REDLOCK_TLS_KEY_FILE=/etc/redlock-proxy/tls.key")
	h.run("systemctl enable --now redlock-proxy")
	h.checkLocks(client, "before")
	h.checkPorts()
	h.checkSecretsArePrivate()

	h.run("systemctl reload redlock-proxy")
	h.awaitReload("REDLOCK_MASTERS_PASSWORD_FILE", false)
	h.awaitReload("users", false)
	h.rotateMastersPassword()
	h.installUsers("second")
	client = h.installCertificate("second") + "--user app --pass second "
	h.run("systemctl reload redlock-proxy")
	h.awaitReload("users", true)
	h.awaitReload(`"certificates for clients"`, true)
	h.checkLocks(client, "after")
	h.expect(client+"get before", "mine")
	h.expect("systemctl show --value --property NRestarts redlock-proxy", "0")

	h.run(format.remove)
	h.expect("systemctl show --value --property ActiveState redlock-proxy", "inactive")
	h.expect("cat /etc/redlock-proxy/masters-password", "new")
	h.run("test ! -e /usr/share/redlock-proxy")
}

// checkFilesToCopy compares the installed examples and alerts with their sources, as an ordinary user.
func (h *systemdHost) checkFilesToCopy() {
	h.t.Helper()
	for _, source := range []string{"redis.conf", "redlock-proxy.env", "haproxy.cfg", "haproxy.lua", "../observe/alerts.yml", "../observe/dashboard.json"} {
		h.expect("runuser -u nobody cat /usr/share/redlock-proxy/"+filepath.Base(source), strings.TrimSpace(readFile(h.t, source)))
	}
}

// checkSettingsAsTheService requires that redlock-proxy-check-config sees what the service would see.
func (h *systemdHost) checkSettingsAsTheService() {
	const check = "redlock-proxy-check-config"
	setting := func(name string) string { return check + " 2>/dev/null | awk '$1 == \"" + name + "\" { print $2 }'" }
	refuses := func(problem string) {
		h.t.Helper()
		if out, err := h.try(check); err == nil || !strings.Contains(out, problem) {
			h.t.Fatalf("got %q, %v; want a failure that names %q", out, err, problem)
		}
	}
	h.run(debianPackage.install + "; : >/etc/redlock-proxy/env")
	refuses("REDLOCK_MASTERS: lists no masters")

	h.configure(mastersSetting, "REDLOCK_MASTERS_PASSWORD_FILE=/etc/redlock-proxy/masters-password")
	h.run("install -m 600 <(echo old) /etc/redlock-proxy/masters-password")
	refuses("permission denied")
	h.installSecret("masters-password", "echo old")
	h.expect(setting("masters"), "m1:7001,m2:7002,m3:7003")
	h.expect(setting("listen"), "0.0.0.0:6379")
	h.expect(setting("metrics-addr"), "127.0.0.1:9479")

	h.resolveMasters()
	h.run(`install -m 600 <(echo secret) /root/sentinel
		install -Dm644 /dev/stdin /etc/systemd/system/redlock-proxy.service.d/sentinel.conf <<-END
			[Service]
			LoadCredential=sentinel:/root/sentinel
			Environment=REDLOCK_SENTINEL_LISTEN=0.0.0.0:26379 REDLOCK_SENTINEL_PASSWORD_FILE=%d/sentinel
		END
		systemctl daemon-reload
		systemctl start redlock-proxy`)
	h.expect(setting("sentinel-listen"), "0.0.0.0:26379")
	h.configure("REDLOCK_DRAIN_TIME=soon")
	refuses("REDLOCK_DRAIN_TIME")
	h.checkLocks(cli, "still-served")
	h.expect("systemctl --failed --no-legend 'redlock-*'", "")
}

// failInScriptlets reinstalls and removes the RPM while systemd refuses to restart or stop the service.
func (h *systemdHost) failInScriptlets() {
	h.run(rpmPackage.install)
	h.resolveMasters()
	h.configure(mastersSetting)
	h.run(`mkdir /etc/systemd/system/redlock-proxy.service.d
		printf '%s\n' '[Unit]' RefuseManualStop=yes >/etc/systemd/system/redlock-proxy.service.d/refuse.conf
		systemctl daemon-reload
		systemctl enable --now redlock-proxy`)
	for _, command := range []string{"rpm --reinstall --nodeps /dist/*.rpm", rpmPackage.remove} {
		// Debian's rpm only warns of a failed %post, so its exit status is not enough.
		out, err := h.try(command)
		if err != nil || strings.Contains(out, "scriptlet failed") || !strings.Contains(out, "Operation refused") {
			h.t.Errorf("%s: got %q, %v; want success, and the error message of systemctl", command, out, err)
		}
	}
	h.run("test ! -e /usr/bin/redlock-proxy")
}

func (h *systemdHost) installUsers(password string) {
	h.installSecret("users.acl", "printf '%s\\n' 'user default off' 'user app on >"+password+" ~* &* +@all'")
}

// installCertificate installs a new self-signed certificate, and returns a client that trusts only that.
func (h *systemdHost) installCertificate(name string) (client string) {
	path := "/root/" + name
	h.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout " + path + ".key -out " + path + ".crt")
	h.installSecret("tls.key", "cat "+path+".key")
	h.installSecret("tls.crt", "cat "+path+".crt")
	return "redis-cli --no-auth-warning -p 6443 --tls --cacert " + path + ".crt "
}

func (h *systemdHost) awaitReload(what string, changed bool) {
	h.t.Helper()
	h.await(serviceLog, fmt.Sprintf("msg=reloaded what=%s changed=%t", what, changed))
}

// rotateMastersPassword follows docs/production.md, and then makes the proxy log in again.
func (h *systemdHost) rotateMastersPassword() {
	h.onMasters("old", "acl setuser default '>new'")
	h.installSecret("masters-password", "echo new")
	h.awaitReload("REDLOCK_MASTERS_PASSWORD_FILE", true)
	h.onMasters("new", "config set requirepass new")
	h.onMasters("new", "client kill type normal")
}

// checkPorts checks a new installation's metrics port, and the listen queue. Go sizes that from
// /proc/sys/net/core/somaxconn, and falls back to 128 if the sandbox hides the file.
func (h *systemdHost) checkPorts() {
	h.t.Helper()
	h.await("curl --silent --output /dev/null --write-out '%{http_code}' http://127.0.0.1:9479/readyz", "200")
	h.expect("ss --listening --tcp --no-header sport 6379 | awk '{print $3}'", h.run("cat /proc/sys/net/core/somaxconn"))
}

// checkSecretsArePrivate checks that other users can read nothing, and that the service's user cannot
// read the files that systemd reads for it.
func (h *systemdHost) checkSecretsArePrivate() {
	h.t.Helper()
	const readable = `cd /etc/redlock-proxy
		for file in *; do ! setpriv --reuid %[1]s --regid "$(id -g %[1]s)" --clear-groups test -r "$PWD/$file" || echo -n "$file "; done`
	h.expect(fmt.Sprintf(readable, "nobody"), "")
	h.expect(fmt.Sprintf(readable, "redlock-proxy"), "masters-password tls.crt tls.key users.acl")
}

// upgradeAndPurge installs the later packages over a running first one that holds a lock. Its settings
// keep the metrics port of earlier units, and it gets a secret by LoadCredential.
func (h *systemdHost) upgradeAndPurge(first string, later ...string) {
	h.run(first)
	h.resolveMasters()
	h.run(`cd /etc/redlock-proxy
		: >env
		install -m 600 <(echo old) credential
		install -Dm644 /dev/stdin /etc/systemd/system/redlock-proxy.service.d/secret.conf <<-END
			[Service]
			LoadCredential=masters:$PWD/credential
			Environment=REDLOCK_MASTERS_PASSWORD_FILE=%d/masters
		END
		systemctl daemon-reload`)
	h.configure(mastersSetting, "REDLOCK_METRICS_ADDR=127.0.0.1:9100")
	h.run("systemctl enable --now redlock-proxy")
	h.checkLocks(cli, "held")
	const files = "cd /etc/redlock-proxy; stat --format '%n %a %U:%G' *; sha256sum *"
	before := h.run(files)

	for i, install := range later {
		const invocation = "systemctl show --value --property InvocationID redlock-proxy"
		previous := h.run(invocation)
		h.run(install)
		if h.run(invocation) == previous {
			h.t.Fatalf("%s did not restart the service", install)
		}
		h.checkLocks(cli, fmt.Sprint("lock", i))
		h.expect(cli+"get held", "mine")
		h.expect(files, before)
		h.run("curl --silent --fail http://127.0.0.1:9100/healthz")
		// The name redlock-proxy also resolves while the dynamic user of an older release is running.
		h.expect("stat --format %g /etc/redlock-proxy", h.run("grep ^redlock-proxy: /etc/group | cut -d : -f 3"))
	}

	h.installSecret("masters-password", "echo old")
	h.configure("REDLOCK_MASTERS_PASSWORD_FILE=/etc/redlock-proxy/masters-password")
	h.run("systemctl restart redlock-proxy")
	h.checkLocks(cli, "with-a-secret")

	h.run("dpkg --purge redlock-proxy")
	h.expect("systemctl show --value --property ActiveState redlock-proxy", "inactive")
	h.run("test ! -e /etc/redlock-proxy")
}

// startBeforeNamesResolve leaves the proxy only the list of interfaces to find its address, as can happen at boot.
func (h *systemdHost) startBeforeNamesResolve() {
	h.run(debianPackage.install)
	h.configure(mastersSetting, "REDLOCK_MASTERS_PASSWORD=old", "REDLOCK_SENTINEL_LISTEN=:26379", "REDLOCK_CLUSTER_LISTEN=:7379")
	h.run("systemctl start redlock-proxy")
	h.await(serviceLog, "serving Cluster clients")
	h.resolveMasters()
	h.await("redis-cli -p 26379 sentinel get-master-addr-by-name mymaster", systemdHostIP+"\n6379")
	h.await(cli+"-p 7379 cluster slots", systemdHostIP+"\n7379")

	h.run("ip link delete lan; systemctl restart redlock-proxy")
	h.await(serviceLog, "announces loopback")
}

// startOnTakenPort occupies the service's port for more restarts than systemd allows by default.
func (h *systemdHost) startOnTakenPort() {
	h.run(debianPackage.install)
	h.resolveMasters()
	h.configure(mastersSetting, "REDLOCK_MASTERS_PASSWORD=old")
	h.run("systemd-run --quiet --unit rival redis-server --port 6379 --save ''")
	h.await("redis-cli ping", "PONG")
	h.run("systemctl start --no-block redlock-proxy")
	h.await(serviceLog, "restart counter is at 7")
	h.run("systemctl stop rival")
	h.checkLocks(cli, "after")
}

// startWithSkippedMasters lists the masters in a line that systemd ignores.
func (h *systemdHost) startWithSkippedMasters() {
	h.run(debianPackage.install)
	h.resolveMasters()
	h.run("echo 'export " + mastersSetting + "' >/etc/redlock-proxy/env; systemctl start --no-block redlock-proxy")
	h.await(serviceLog, "REDLOCK_MASTERS: lists no masters")
	h.configure(mastersSetting, "REDLOCK_MASTERS_PASSWORD=old")
	h.checkLocks(cli, "after")
}
