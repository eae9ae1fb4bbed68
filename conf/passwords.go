package conf

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
)

// PasswordFile is a password that can be reloaded from its file. It is safe for
// concurrent use.
type PasswordFile struct {
	source, path string
	readFile     func(string) ([]byte, error)
	current      atomic.Pointer[string]
}

// PasswordFiles are the password files in use; the others are nil.
type PasswordFiles struct {
	Clients, Masters, Data, Metrics *PasswordFile
}

// String names the flag or variable of the file.
func (f *PasswordFile) String() string { return f.source }

// Password returns the password that was last loaded. It is never empty.
func (f *PasswordFile) Password() string { return *f.current.Load() }

// Warnings describes probable mistakes in the password, without revealing it.
func (f *PasswordFile) Warnings() []string { return passwordWarnings(f.source, f.Password()) }

// Changed reports whether the file no longer holds the loaded password.
func (f *PasswordFile) Changed() bool {
	if f.isStream() {
		return false
	}
	password, err := f.read()
	return err != nil || password != f.Password()
}

// Reload loads the file. If it is empty or unreadable, the old password stays.
func (f *PasswordFile) Reload() error {
	if f.isStream() {
		return nil
	}
	return f.load()
}

// isStream reports whether the file is a pipe or a terminal, as in
// --requirepass-file <(command). Reading it a second time could block forever.
func (f *PasswordFile) isStream() bool {
	info, err := os.Stat(f.path)
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeCharDevice) != 0
}

func (f *PasswordFile) load() error {
	password, err := f.read()
	if err == nil {
		f.current.Store(&password)
	}
	return err
}

func (f *PasswordFile) read() (string, error) {
	content, err := readText(f.readFile, f.path)
	if err != nil {
		return "", err
	}
	password := strings.TrimRight(string(content), "\r\n")
	if password == "" {
		return "", fmt.Errorf("%s is empty", f.path)
	}
	return password, nil
}

// passwordWarnings reports characters that are legal but rarely intended.
func passwordWarnings(source, password string) []string {
	var what string
	switch {
	case strings.Contains(password, "\x00"):
		what = "NUL bytes (UTF-16 without a byte order mark?)"
	case strings.ContainsAny(password, "\r\n"):
		what = "line breaks"
	case strings.TrimSpace(password) != password:
		what = "leading or trailing spaces"
	case unquote(password) != password:
		what = "surrounding quotes"
	default:
		return nil
	}
	return []string{fmt.Sprintf("%s: the password includes %s; remove them unless they are intended", source, what)}
}

func (p *parser) finishPasswords() {
	p.PasswordFiles = PasswordFiles{
		Clients: p.password("requirepass", &p.RequirePass, p.passFile),
		Masters: p.password("masters-password", &p.mastersPass, p.mastersPassFile),
		Data:    p.password("data-password", &p.dataPass, p.dataPassFile),
		Metrics: p.password("metrics-password", &p.MetricsPassword, p.metricsPassFile),
	}
}

// password checks the password option name, or sets it from its -file twin.
func (p *parser) password(name string, value *string, path string) *PasswordFile {
	if path == "" {
		p.Warnings = append(p.Warnings, passwordWarnings(p.source(name), *value)...)
		return nil
	}
	f := &PasswordFile{source: p.source(name + "-file"), path: path, readFile: p.readFile}
	if *value != "" {
		p.fault(f.source, fmt.Errorf("%s is also set; use one of them", p.source(name)))
		return nil
	}
	if err := f.load(); err != nil {
		// A running proxy survives a broken file, so its health check must too.
		if p.Command != Healthcheck {
			p.fault(f.source, err)
		}
		return nil
	}
	*value = f.Password()
	p.Warnings = append(p.Warnings, f.Warnings()...)
	return f
}

// getter returns the value for [Master.CurrentPassword].
func (f *PasswordFile) getter() func() string {
	if f == nil {
		return nil
	}
	return f.Password
}
