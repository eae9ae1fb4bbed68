package main

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
)

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// storeVersions returns a sentence that names the installed versions of etcd and ZooKeeper.
func storeVersions() (string, error) {
	etcd, etcdErr := versionOf(exec.Command("etcd", "--version"))
	zooKeeper, zooErr := versionOf(exec.Command("java", "-cp", zooKeeperJar, "org.apache.zookeeper.version.VersionInfoMain"))
	return fmt.Sprintf("The versions are etcd %s and ZooKeeper %s.", etcd, zooKeeper), errors.Join(etcdErr, zooErr)
}

// versionOf returns the first version number that a command prints.
func versionOf(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	version := versionNumber.Find(out)
	if version == nil {
		return "", fmt.Errorf("%s printed no version: %q", cmd, out)
	}
	return string(version), nil
}
