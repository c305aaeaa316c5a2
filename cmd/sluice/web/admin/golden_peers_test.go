package admin

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

func TestGoldenPeerMethods(t *testing.T) {
	if methodUnread.ID != 0x200 || methodActivity.ID != 0x540 {
		t.Error("the id of a method has changed")
	}
	hosttest.Golden(t, methodUnread.Request, []asked{{Topic: "id", Partition: 1, Offset: 2}}, `[{"t":"id","p":1,"o":2}]`)
	hosttest.Golden(t, methodUnread.Response, []told{{Known: true, End: 3, Time: 4, Late: true}}, `[{"k":true,"e":3,"ts":4,"late":true}]`)
	// Package activity has golden files of whole bodies.
	hosttest.Golden(t, methodActivity.Request, activity.Query{Until: 1, Slots: 2, All: true}, `{"until":1,"slots":2,"all":true}`)
	hosttest.Golden(t, methodActivity.Response, activity.Report{Truncated: true}, `{"truncated":true}`)
}
