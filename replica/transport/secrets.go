package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// credential is one way to dial: a security configuration and one of its secrets.
type credential struct {
	security *Options
	secret   []byte
}

// credentials returns the ways to dial, the preferred one first.
func (o *Options) credentials() (all []credential) {
	for _, s := range o.securities() {
		for _, secret := range append([][]byte{s.Secret}, s.FallbackSecrets...) {
			all = append(all, credential{s, secret})
		}
	}
	return all
}

// dialSecrets remembers how the last dials of each address ended.
type dialSecrets struct {
	mu    sync.Mutex
	addrs map[string]dialHistory
}

type dialHistory struct {
	accepted   int // an index of Options.credentials
	mismatches int // consecutive dials in which every credential failed
}

func (d *dialSecrets) of(addr string) dialHistory {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.addrs[addr]
}

func (d *dialSecrets) remember(addr string, h dialHistory) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.addrs == nil || len(d.addrs) >= strayMax {
		d.addrs = make(map[string]dialHistory)
	}
	d.addrs[addr] = h
}

// mismatchError marks a failed handshake that another credential may pass.
type mismatchError struct{ error }

func (e mismatchError) Unwrap() error { return e.error }

// connect opens an authenticated connection. If the other node rejects a credential, it dials again with the next one.
// After any other failure the node may be restarting with new settings, so the next call begins with the preferred one.
func (t *TCP) connect(ctx context.Context, at *target, r role, to kafkaproto.NodeID) (net.Conn, welcome, error) {
	addr := at.addr
	if t.opt.Avoid != nil && t.opt.Avoid(addr) {
		return nil, welcome{}, fmt.Errorf("%s is an address from before this node moved", addr)
	}

	all, last := t.opt.credentials(), t.secrets.of(addr)
	var failures error
	for n := range all {
		index := (last.accepted + n) % len(all)
		conn, w, err := t.connectWith(ctx, at, r, to, all[index])
		if err == nil {
			t.secrets.remember(addr, dialHistory{accepted: index})
			return conn, w, nil
		}
		if _, mismatch := errors.AsType[mismatchError](err); !mismatch && !errors.Is(err, ErrUnguarded) {
			t.secrets.remember(addr, dialHistory{})
			return nil, w, err
		}
		if failures != nil {
			err = fmt.Errorf("%w; with other credentials: %w", failures, err)
		}
		failures = err
	}
	t.secrets.remember(addr, dialHistory{mismatches: last.mismatches + 1})
	return nil, welcome{}, failures
}

// connectWith dials and shakes hands, within dialTime after the lookup of the name.
func (t *TCP) connectWith(parent context.Context, at *target, r role, to kafkaproto.NodeID, c credential) (net.Conn, welcome, error) {
	ctx, cancel := network.WithTimeout(parent, t.opt.Clock, dialTime)
	defer cancel()
	raw, err := t.dial(ctx, at.socket(), r, c.security)
	if err != nil {
		return nil, welcome{}, err
	}
	at.reached(raw)
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	p := t.party()
	p.secret = c.secret
	var w welcome
	conn, err := c.security.secureDial(ctx, raw, at.addr, to, &p)
	if err == nil {
		w, err = p.dial(conn, r, to)
	}
	if p.encrypted != nil {
		conn = p.encrypted
	}
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		return conn, w, nil
	}
	_ = conn.Close()
	err = fmt.Errorf("handshake with %s: %w", at.addr, err)
	if why, refused := errors.AsType[refusal](err); ctx.Err() == nil && (!refused || why.unauthenticated()) {
		err = mismatchError{err}
	}
	return nil, w, err
}
