package commands

import "redlock-proxy/internal/descriptor"

// AppendArguments appends the arguments that the client sent, until dst has limit elements. It
// leaves out the names of commands and the text of scripts.
func (c *Command) AppendArguments(dst [][]byte, limit int) [][]byte {
	for _, args := range c.commands() {
		from := 1
		if descriptor.Named(args[0]).Does(descriptor.Script) {
			from = min(3, len(args))
		}
		dst = append(dst, args[from:min(len(args), from+limit-len(dst))]...)
	}
	return dst
}

// ChecksToken reports whether the client has made the command depend on a token, by naming or watching
// it. A later round always has one, even for PEXPIRE, because it expects what the first has read.
func (c *Command) ChecksToken() bool {
	return len(c.watched) > 0 || len(c.Swaps) > 0 && c.Swaps[0].HasToken
}
