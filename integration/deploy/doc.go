// Package deploy holds what it takes to run redlock-proxy in production: a
// compose file, Kubernetes manifests, a Helm chart, a systemd unit, the script that
// makes a release of all that and the program, and the tests that check them.
// The tests that build the Dockerfile or need a Kubernetes API server run with
//
//	integration/run.sh artifacts cluster controllers
package deploy
