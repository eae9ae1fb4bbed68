package admin

import "context"

// redlockUpgrade answers REDLOCK UPGRADE, which waits for the upgrade that the proxy has begun.
// FORCE has no effect.
func redlockUpgrade(s *Commands, _ *Client, args [][]byte) Later {
	if len(args) > 3 || len(args) == 3 && !is(args[2], "force") {
		return failed("ERR syntax error: REDLOCK UPGRADE [FORCE]")
	}
	return reporting(func(ctx context.Context) ([]string, error) {
		if err := s.cfg.Masters.AwaitUpgrade(ctx); err != nil {
			return nil, err
		}
		return []string{"The masters already use record format 4."}, nil
	})
}
