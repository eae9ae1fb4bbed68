package admin

import "redlock-proxy/resp"

// scriptCommand is SCRIPT. The cache is one for all connections, and the
// commands take effect in the order they are parsed: ioredis sends an EVALSHA
// right behind the EVAL that fills the cache.
func scriptCommand() *Command {
	return withSubs("script",
		&Command{Name: "load", run: scriptLoad},
		&Command{Name: "exists", run: scriptExists},
		&Command{Name: "flush", run: scriptFlush},
		&Command{Name: "kill", run: text("NOTBUSY No scripts in execution right now.")},
		&Command{Name: "debug", run: scriptDebug},
		&Command{Name: "help", run: help(
			"SCRIPT LOAD script | EXISTS sha1 [sha1 ...] | FLUSH [ASYNC|SYNC]",
			"Any script that compiles can be loaded; unsupported operations are rejected when it runs.")},
	)
}

func scriptLoad(s *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	sha, err := s.cfg.Scripts.Load(args[2])
	if err != nil {
		return resp.AppendError(dst, err.Error())
	}
	return resp.AppendBulkString(dst, sha)
}

func scriptExists(s *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	dst = resp.AppendArray(dst, len(args)-2)
	for _, sha := range args[2:] {
		dst = resp.AppendBool(dst, 2, s.cfg.Scripts.Exists(sha)) // an integer in RESP3 too
	}
	return dst
}

func scriptFlush(s *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	if len(args) > 3 || len(args) == 3 && !is(args[2], "sync") && !is(args[2], "async") {
		return resp.AppendError(dst, "ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	s.cfg.Scripts.Flush()
	return resp.AppendStatus(dst, "OK")
}

func scriptDebug(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	switch {
	case is(args[2], "no"):
		return resp.AppendStatus(dst, "OK")
	case is(args[2], "yes"), is(args[2], "sync"):
		return c.appendRefusal(dst, "SCRIPT DEBUG", "the proxy has no Lua debugger; debug the script on a Redis server")
	}
	return resp.AppendError(dst, "ERR Use SCRIPT DEBUG YES/SYNC/NO")
}
