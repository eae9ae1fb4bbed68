package vm

import (
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

//go:embed init.sh
var initScript []byte

// buildInitramfs returns the path of an archive with the guest's files. kernel is the directory
// that has the modules.
func buildInitramfs(t *testing.T, kernel string, m machine) string {
	t.Helper()
	root := t.TempDir()
	must(t, os.WriteFile(root+"/init", initScript, 0o755))
	must(t, os.WriteFile(root+"/command", []byte(m.command), 0o644))
	must(t, os.CopyFS(root+"/modules", os.DirFS(kernel+"/modules")))
	copyFile(t, "/etc/ld.so.cache", root+"/etc/ld.so.cache") // for libraries outside the loader's default directories
	installProgram(t, root, "/bin/busybox", findTool(t, "busybox"))
	for name, source := range m.programs {
		installProgram(t, root, "/usr/bin/"+name, source)
	}

	archive := filepath.Join(t.TempDir(), "initramfs")
	pack := exec.Command("sh", "-c", `find . | "$0" --create --format newc --owner 0:0 --quiet --file "$1"`, findTool(t, "cpio"), archive)
	pack.Dir = root
	if out, err := pack.CombinedOutput(); err != nil {
		t.Fatalf("cpio: %v\n%s", err, out)
	}
	return archive
}

// installProgram copies a program and its shared libraries into the guest's root.
func installProgram(t *testing.T, root, path, source string) {
	t.Helper()
	copyFile(t, source, root+path)
	libraries, _ := exec.Command(findTool(t, "ldd"), source).Output() // it fails for a static program
	for _, match := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(string(libraries), -1) {
		copyFile(t, match[1], root+match[1])
	}
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	content, err := os.ReadFile(from)
	must(t, err)
	must(t, os.MkdirAll(filepath.Dir(to), 0o755))
	must(t, os.WriteFile(to, content, 0o755))
}
