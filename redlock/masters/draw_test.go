package masters

import "testing"

func TestDrawnFencingTokensAreOrderedWithThoseOfLocks(t *testing.T) {
	t.Parallel()
	embedded, err := Open(Config{Embedded: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer embedded.Close()
	remote := openCluster(t, startServers(t, 3)...)
	awaitVoters(t, remote, "123", "")
	for _, c := range []*Cluster{embedded, remote} {
		q, _ := c.DB(0)
		draw := func() int64 {
			drawn := make(chan int64, 1)
			q.Draw([]byte("k"), func(n int64, _ error) { drawn <- n })
			return <-drawn
		}
		before := draw()
		decideOn(t, c, lockSwap("k", "token"))
		held, after := fence(t, c, "token", true), draw()
		if before <= 0 || held <= before || after <= held {
			t.Errorf("fencing tokens %d, %d, %d do not grow", before, held, after)
		}
		if again := fence(t, c, "token", false); again != held {
			t.Errorf("drawing changed the holder's fencing token from %d to %d", held, again)
		}
	}
}
