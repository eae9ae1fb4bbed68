// Package vm tests the proxy on an emulated machine whose kernel has cgroup v2. The tests need
// neither root nor KVM, and run with
//
//	integration/run.sh vm
//
// The guest is Debian's cloud kernel in QEMU. Its only file system is an initramfs with BusyBox, the
// proxy and other programs of the host. It can reach only the servers that a test forwards to it.
package vm
