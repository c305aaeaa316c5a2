package shard

import (
	"encoding/json"
	"fmt"
	"time"
)

// MemberJSON holds the fields that the member records of all protocols share.
type MemberJSON struct {
	InstanceID string `json:"instance_id,omitempty"`
	Rack       string `json:"rack,omitempty"`
	ClientID   string `json:"client_id"`
	Host       string `json:"host"`
}

// EpochJSON is the record of a group epoch or a target assignment epoch.
type EpochJSON struct {
	Epoch      int32  `json:"epoch"`
	TopicsHash string `json:"topics_hash,omitempty"`
	AssignedAt string `json:"assigned_at,omitempty"`
}

// GroupEpoch gives the hash in hexadecimal, because readers of JSON round large numbers.
func GroupEpoch(epoch int32, topicsHash int64) EpochJSON {
	return EpochJSON{Epoch: epoch, TopicsHash: fmt.Sprintf("%016x", uint64(topicsHash))}
}

// TargetEpoch omits a time of zero, which older records have.
func TargetEpoch(epoch int32, assignedMs int64) EpochJSON {
	e := EpochJSON{Epoch: epoch}
	if assignedMs != 0 {
		e.AssignedAt = time.UnixMilli(assignedMs).UTC().Format(time.RFC3339Nano)
	}
	return e
}

// JSON encodes a decoded record, or returns the error of its decoder.
func JSON[T any](record T, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.Marshal(record)
}

// NameOf returns the name of an enum value, or its number.
func NameOf[T ~int8](value T, names map[T]string) string {
	if name, ok := names[value]; ok {
		return name
	}
	return fmt.Sprint(int8(value))
}
