package admin

import "context"

// redlockUpgrade answers REDLOCK UPGRADE, which takes a few seconds.
func redlockUpgrade(s *Commands, _ *Client, args [][]byte) Later {
	force := len(args) == 3 && is(args[2], "force")
	if len(args) > 2 && !force {
		return failed("ERR syntax error: REDLOCK UPGRADE [FORCE]")
	}
	masters, ok := s.cfg.Masters.(interface {
		Upgrade(ctx context.Context, force bool) ([]string, error)
	})
	if !ok {
		return failed("ERR these masters cannot be upgraded")
	}
	return func(ctx context.Context, dst []byte) []byte {
		lines, err := masters.Upgrade(ctx, force)
		return appendDone(dst, lines, err)
	}
}
