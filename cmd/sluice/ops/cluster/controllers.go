package cluster

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

// ControllerStatus is a node with process.roles=controller.
type ControllerStatus struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Rack    string `json:"rack"`
	State   string `json:"state"` // up or down
	Active  bool   `json:"active"`
}

// Down is the state of a dedicated controller that the source of a View does not reach.
const Down = "down"

// loadControllers also corrects Controller: Metadata names a broker in place of a dedicated controller.
func (v *View) loadControllers(resp *kmsg.DescribeClusterResponse) {
	all, _ := calls.Controllers.Get(&resp.UnknownTags)
	for _, c := range all {
		row := ControllerStatus{ID: c.ID, Address: c.Address, Rack: c.Rack, State: Down, Active: c.Active}
		if c.Up {
			row.State = Up
		}
		if c.Active {
			v.Controller = c.ID
		}
		v.Controllers = append(v.Controllers, row)
	}
	v.hasQuorum = calls.Controllers.Has(&resp.UnknownTags)
}

func (v *View) downControllers() (ids []int32) {
	for _, c := range v.Controllers {
		if c.State != Up {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func (v *View) controllerSymptoms() (out []Symptom) {
	for _, id := range v.downControllers() {
		out = append(out, Symptom{
			Kind: "controller_down", Text: fmt.Sprintf("controller %d is down", id), Brokers: []int32{id}, Partitions: []string{},
		})
	}
	return append(out, v.quorumSymptoms()...)
}

func (v *View) controllerAdvice() (out []string) {
	down := v.downControllers()
	for _, id := range down {
		out = append(out, fmt.Sprintf("restart controller %d with its data directory; it catches up automatically", id))
	}
	if len(v.quorumSymptoms()) > 0 {
		out = append(out, `stop no other node until "sluice cluster wait --healthy" returns; if that takes long, check the disk and the log of the new voter`)
	}
	if v.Controller < 0 && len(down) > 0 {
		out = append(out, `if a majority of the controllers is permanently lost, see "Quorum loss" in "sluice docs operate/recover"`)
	}
	return out
}
