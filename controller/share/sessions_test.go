package share

import "testing"

func TestSessionAfterItsConnectionEnds(t *testing.T) {
	const start = 1000
	for name, c := range map[string]struct {
		after                       int64
		longLocks, holds, continues bool
	}{
		"idle":        {quietMs, true, true, true},
		"active":      {quietMs - 1, true, true, false},
		"short locks": {quietMs, false, true, false},
		"no locks":    {quietMs, true, false, false},
	} {
		var ss sessions
		long := func(string) bool { return c.longLocks }
		if _, err := ss.step(sessionRequest{fetch: &exchange{}, conn: 1, now: start}, 1); err != nil {
			t.Fatal(err)
		}
		ss.disconnect(1, start+c.after, long)
		ss.sweep(func(sessionKey) bool { return c.holds })
		if _, err := ss.step(sessionRequest{fetch: &exchange{}, conn: 2, epoch: 1, now: start + c.after}, 1); (err == nil) != c.continues {
			t.Errorf("%s: the next request got %v", name, err)
		}
		if ss.disconnect(2, start+c.after, long); len(ss.byKey)+len(ss.byConn) > 0 {
			t.Errorf("%s: the session outlived an active connection", name)
		}
	}
}

func TestIdleSessionMovesBeforeItsConnectionEnds(t *testing.T) {
	var ss sessions
	for i := range 2 {
		if _, err := ss.step(sessionRequest{fetch: &exchange{}, conn: uint64(i), epoch: int32(i), now: int64(i) * quietMs}, 1); err != nil {
			t.Fatal(err)
		}
	}
	if ended := ss.disconnect(0, quietMs, func(string) bool { return true }); len(ended) > 0 {
		t.Error("the old connection ended the session")
	}
}

// ShareAcknowledge names no connection, so it must not take the session away from the one that fetches.
func TestLateAcknowledgementKeepsTheConnection(t *testing.T) {
	var ss sessions
	for _, r := range []sessionRequest{{fetch: &exchange{}, conn: 1}, {epoch: 1, now: quietMs}} {
		if _, err := ss.step(r, 1); err != nil {
			t.Fatal(err)
		}
	}
	if ended := ss.disconnect(1, quietMs, func(string) bool { return true }); len(ended) != 1 || ended[0].detached {
		t.Errorf("the end of the connection ended the sessions %+v", ended)
	}
}
