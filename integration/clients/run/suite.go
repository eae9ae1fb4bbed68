package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"
)

// noToolchain is the exit code of a suite whose language is not installed.
const noToolchain = 77

// missingToolchain says what a suite needs and does not find.
type missingToolchain string

func (m missingToolchain) Error() string { return string(m) }

// suite is one language's.
type suite struct {
	language string
	dir      string
}

// run starts servers and the suite. It returns the results that were printed, with
// an error also those before it, and what was written to stderr.
func (s suite) run(b builder, timeout time.Duration) (results []result, output []byte, err error) {
	bed, err := b.start()
	if err != nil {
		return nil, nil, err
	}
	defer bed.stop()
	cmd := exec.Command("./run.sh")
	cmd.Dir = s.dir
	cmd.Env = slices.Concat(os.Environ(), bed.environment(), b.env)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	cmd.WaitDelay = 5 * time.Second
	own(cmd)
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	tooLong := time.AfterFunc(timeout, func() { killAll(cmd) })
	results, parseErr := s.parse(stdout)
	err = cmd.Wait()
	stopped := !tooLong.Stop()
	killAll(cmd) // what it may have left in the background
	output = stderr.Bytes()
	switch {
	case stopped:
		return results, output, fmt.Errorf("stopped after %v", timeout)
	case err != nil && cmd.ProcessState.ExitCode() == noToolchain:
		return nil, output, missingToolchain(lastLine(output))
	case err != nil:
		return results, output, fmt.Errorf("the suite broke (%w): %s", err, lastLine(output))
	}
	return results, output, parseErr
}

// parse reads the suite's lines to their end, whatever they are.
func (s suite) parse(stdout io.Reader) (results []result, err error) {
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		r, fault := parseResult(lines.Bytes())
		if fault == nil && r.Language != s.language {
			fault = fmt.Errorf("its language is %q", r.Language)
		}
		if fault != nil {
			if err == nil {
				err = fmt.Errorf("a line on stdout is no result (%w): %.200s", fault, lines.Text())
			}
			continue
		}
		results = append(results, r)
	}
	if err == nil {
		err = lines.Err()
	}
	io.Copy(io.Discard, stdout) // so that it can end
	return results, err
}

func parseResult(line []byte) (r result, err error) {
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		return r, err
	}
	return r, r.check()
}

func lastLine(text []byte) string {
	text = bytes.TrimSpace(text)
	return string(text[bytes.LastIndexByte(text, '\n')+1:])
}
