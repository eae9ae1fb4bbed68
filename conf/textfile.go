package conf

import (
	"bytes"
	"fmt"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const byteOrderMark = "\uFEFF"

// readText reads a file and, if it starts with a byte order mark, converts it to
// plain UTF-8. Windows editors and PowerShell write such files.
func readText(readFile func(string) ([]byte, error), path string) ([]byte, error) {
	content, err := readFile(path)
	if err != nil {
		return nil, err
	}
	if content, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), content); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return content, nil
}

// readPEM also removes indentation and the byte order marks of concatenated
// files, either of which makes encoding/pem skip a block silently.
func readPEM(readFile func(string) ([]byte, error), path string) (pem []byte, err error) {
	content, err := readText(readFile, path)
	for line := range bytes.FieldsFuncSeq(content, func(r rune) bool { return r == '\r' || r == '\n' }) {
		pem = append(append(pem, bytes.Trim(line, byteOrderMark+" \t")...), '\n')
	}
	return pem, err
}

// resolvePath removes quotes and white space from a path, unless a file has
// exactly that name.
func (p *parser) resolvePath(path string) string {
	if clean := unquote(path); clean != path && clean != "" {
		if _, err := p.readFile(path); err != nil {
			return clean
		}
	}
	return path
}
