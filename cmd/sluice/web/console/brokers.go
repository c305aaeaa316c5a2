package console

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/controller/acl"
)

func brokerCell(id int32) cell {
	return cell{Text: "Broker " + digits(id), URL: address("/brokers/settings", "name", digits(id))}
}

// diskUsage returns the directories that the user may describe and whose brokers respond promptly.
func diskUsage(r *request) map[int32]logdirs.Dir {
	if !r.mayDescribe(acl.Cluster()) {
		return nil
	}
	ctx, cancel := ops.Optional(r.ctx)
	defer cancel()
	dirs, _ := logdirs.List(ctx, r.client) // The others are shown as unknown.
	byBroker := map[int32]logdirs.Dir{}
	for _, d := range dirs {
		byBroker[d.Broker] = d
	}
	return byBroker
}

// withWAL adds the separate write-ahead logs to the result of diskUsage.
func withWAL(r *request, byBroker map[int32]logdirs.Dir) map[int32]logdirs.Dir {
	dirs := slices.Collect(maps.Values(byBroker))
	logdirs.AddWAL(r.ctx, r.client, dirs)
	for _, d := range dirs {
		byBroker[d.Broker] = d
	}
	return byBroker
}

// spaceCells shows the free space and the used share of a file system.
func spaceCells(totalBytes, freeBytes int64) (free, used cell) {
	if totalBytes <= 0 {
		return number(absent), number(absent)
	}
	n := totalBytes - freeBytes
	return number(size(freeBytes)), gauge(digits(100*n/totalBytes)+"%", n, totalBytes)
}

func brokerList(r *request) (*page, error) {
	p := &page{Title: "Brokers", Tabs: brokerTabs(r), Live: true}
	status, err := cluster.StatusWithoutMoves(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	dirs := withWAL(r, diskUsage(r))
	t := newTable("", "Broker", "State", "Address", "Rack", "Leaders", "Replicas in sync", "")
	storage := newTable("Storage", "Broker", "Directory", "Logs", "Free", "Disk used")
	storage.Empty = empty{"Disk usage is not available", "It needs the Describe permission on the cluster."}
	for _, b := range status.Brokers {
		state := badged(badge{b.Condition(), cmp.Or(good.when(b.State == cluster.Up), bad)})
		if b.Controller {
			state.Badges = append(state.Badges, badge{"controller", info})
		}
		drain := to("Drain", address("/brokers/drain", "name", digits(b.ID)))
		if b.DrainState() != "" {
			drain = to("Undrain", drain.URL+"&undo=on")
			state.Badges = append(state.Badges, badge{b.DrainState(), warn})
		}
		t.add(brokerCell(b.ID).linkedIf(b.State == cluster.Up), state, code(cmp.Or(b.Address, absent)), text(cmp.Or(b.Rack, absent)),
			gauge(count(b.Leads), int64(b.Leads), int64(status.Partitions.All)), number(count(b.InSync)+" of "+count(b.Replicas)),
			actionCell(r.clusterChanges(len(status.Brokers), drain)))
		if d, ok := dirs[b.ID]; ok {
			free, used := spaceCells(d.TotalBytes, d.FreeBytes)
			storage.add(brokerCell(b.ID), code(d.Path), number(size(d.SizeBytes)), free, used)
		}
		if w := dirs[b.ID].WAL; w != nil {
			path := code(w.Path)
			path.Badges = []badge{{"write-ahead log", info}}
			free, used := spaceCells(w.TotalBytes, w.FreeBytes)
			storage.add(brokerCell(b.ID), path, number(size(w.SizeBytes)), free, used)
		}
	}
	p.add(skippedChecks(&status)...).add(clusterStats(&status, dirs), t, latencyTable(r, &status))
	if len(status.Controllers) > 0 {
		controllers := newTable("Controllers", "Controller", "State", "Address", "Rack")
		for _, c := range status.Controllers {
			state := badged(badge{c.State, cmp.Or(good.when(c.State == cluster.Up), bad)})
			if c.Active {
				state.Badges = append(state.Badges, badge{"active", info})
			}
			controllers.add(text("Controller "+digits(c.ID)), state, code(cmp.Or(c.Address, absent)), text(cmp.Or(c.Rack, absent)))
		}
		p.add(controllers)
	}
	return p.add(storage), nil
}
