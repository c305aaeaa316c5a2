package transport

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
)

// dialSecrets remembers which secret each address accepted last.
type dialSecrets struct {
	mu       sync.Mutex
	accepted map[string]int // 0 is Options.Secret, and n the nth of Options.FallbackSecrets
}

func (d *dialSecrets) first(addr string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.accepted[addr]
}

func (d *dialSecrets) remember(addr string, index int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.accepted == nil || len(d.accepted) >= strayMax {
		d.accepted = make(map[string]int)
	}
	d.accepted[addr] = index
}

// connect opens an authenticated connection. If the other node rejects a secret, it dials again with the next one.
func (t *TCP) connect(ctx context.Context, addr string, r role, to kafkaproto.NodeID) (conn net.Conn, w welcome, err error) {
	secrets, first := append([][]byte{t.opt.Secret}, t.opt.FallbackSecrets...), t.secrets.first(addr)
	for n := range secrets {
		index := (first + n) % len(secrets)
		conn, w, err = t.connectWith(ctx, addr, r, to, secrets[index])
		if err == nil && index != first {
			t.secrets.remember(addr, index)
		}
		if !errors.Is(err, refusedSecret) {
			break
		}
	}
	return conn, w, err
}
