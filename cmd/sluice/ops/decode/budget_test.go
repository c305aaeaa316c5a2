package decode

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func nodeDecoder(t *testing.T) func(ctx context.Context, payload []byte) Value {
	dir := t.TempDir()
	schema := `syntax = "proto3"; import "google/protobuf/any.proto";
		message Node { Node child = 1; google.protobuf.Any detail = 2; repeated Node list = 3; }
		message Blob { bytes data = 1; }`
	if err := os.WriteFile(filepath.Join(dir, "1.proto"), []byte(schema), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := New(Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	return func(ctx context.Context, payload []byte) Value {
		return d.Decode(ctx, append([]byte{0, 0, 0, 0, 1, 0}, payload...), Auto)
	}
}

func wireField(number protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
}

func nestedNodes(levels int) (b []byte) {
	for range levels {
		b = wireField(1, b)
	}
	return b
}

func TestProtobufIsMeasuredThroughAny(t *testing.T) {
	decode := nodeDecoder(t)
	node, blob := wireField(1, []byte("/Node")), wireField(1, []byte("/Blob"))
	for name, c := range map[string]struct {
		payload []byte
		want    error
	}{
		"shallow":           {wireField(2, node, wireField(2, nestedNodes(90))), nil},
		"empty Any":         {wireField(2, node), nil},
		"deep in Any":       {wireField(2, node, wireField(2, nestedNodes(100))), errTooLarge},
		"type after value":  {wireField(2, blob, wireField(2, nestedNodes(100)), node), errTooLarge},
		"type in later Any": {append(wireField(2, blob, wireField(2, nestedNodes(100))), wireField(2, node)...), errSplitAny},
		"flat":              {bytes.Repeat(wireField(3), 480_000), errTooLarge},
	} {
		if v := decode(t.Context(), c.payload); !errors.Is(v.Err, c.want) {
			t.Errorf("%s: got %v, want %v", name, v.Err, c.want)
		}
	}
}

func TestPageLimitKeepsSmallValues(t *testing.T) {
	decode, page := nodeDecoder(t), WithPageLimit(t.Context())
	oversized, medium := bytes.Repeat(wireField(3), 100_000), bytes.Repeat(wireField(3), 1000)
	for range pageBytes / maxDecodedBytes {
		decode(page, oversized)
	}
	if v := decode(page, medium); !errors.Is(v.Err, errPageFull) {
		t.Errorf("a medium value on a full page: %v", v.Err)
	}
	if err := errors.Join(decode(page, wireField(3)).Err, decode(t.Context(), medium).Err); err != nil {
		t.Error(err)
	}
}

func TestDecodingEndsWithItsRequest(t *testing.T) {
	decode := nodeDecoder(t)
	ctx, cancel := context.WithCancel(t.Context())
	if v := decode(ctx, wireField(3)); v.Err != nil || memory.SmallBatches.Used() != 0 {
		t.Fatalf("got %v with %d bytes still reserved", v.Err, memory.SmallBatches.Used())
	}
	cancel()
	if v := decode(ctx, wireField(3)); !errors.Is(v.Err, context.Canceled) {
		t.Errorf("got %v", v.Err)
	}
}
