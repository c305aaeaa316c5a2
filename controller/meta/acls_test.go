package meta

import (
	"slices"
	"strconv"
	"testing"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func aclMachine(t *testing.T, level feature.Level) *machine {
	t.Helper()
	m := newMachine(t, nil)
	m.image, m.env.BootstrapLevel = Empty(), level
	m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	return m
}

func readACL(topic string) acl.Binding {
	return acl.Binding{Type: acl.TypeTopic, Name: topic, Pattern: acl.Literal, Principal: "User:a", Host: "*",
		Operation: acl.Read, Permission: acl.Allow}
}

func topicACLs(name *string) acl.Filter {
	return acl.Filter{Type: acl.TypeTopic, Name: name, Pattern: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission}
}

func TestACLsSurviveSnapshot(t *testing.T) {
	m := aclMachine(t, feature.Level4)
	created := m.do(t, CreateACLs{[]acl.Binding{readACL("a"), readACL(""), readACL("b"), readACL("a")}}).(CreateACLsResult)
	for n, want := range []string{"", "INVALID_REQUEST", "", ""} {
		checkErr(t, "create", created.Errs[n], want)
	}
	deleted := m.do(t, DeleteACLs{[]acl.Filter{topicACLs(new("a")), {}, topicACLs(new("a"))}}).(DeleteACLsResult).Filters
	if len(deleted[0].Bindings) != 1 || deleted[1].Err == nil || len(deleted[2].Bindings) != 1 {
		t.Errorf("deleted %+v", deleted)
	}
	loaded, err := Load(m.image.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	if got := loaded.ACLs().All(); !slices.Equal(got, []acl.Binding{readACL("b")}) {
		t.Errorf("the snapshot holds %v", got)
	}
	for _, corrupt := range []Record{aclRecord{readACL("b")}, removeACLRecord{readACL("a")}, aclRecord{acl.Binding{Type: 99}}} {
		if _, err := loaded.Apply(corrupt); err == nil {
			t.Errorf("%+v was applied", corrupt)
		}
	}
}

func TestACLLimits(t *testing.T) {
	m := aclMachine(t, feature.Level3)
	_, _, err := m.image.Execute(CreateACLs{[]acl.Binding{readACL("a")}}, m.env)
	checkErr(t, "level 3", err, "UNSUPPORTED_VERSION")

	m = aclMachine(t, feature.Level4)
	_, _, err = m.image.Execute(CreateACLs{make([]acl.Binding, maxACLChanges+1)}, m.env)
	checkErr(t, "large request", err, "POLICY_VIOLATION")
	for n := range maxACLs {
		m.image.acls = *m.image.acls.With(readACL(strconv.Itoa(n)))
	}
	added, res, _ := m.image.Execute(CreateACLs{[]acl.Binding{readACL("a")}}, m.env)
	checkErr(t, "full cluster", res.(CreateACLsResult).Errs[0], "POLICY_VIOLATION")
	removed, res, _ := m.image.Execute(DeleteACLs{[]acl.Filter{topicACLs(nil)}}, m.env)
	checkErr(t, "wide filter", res.(DeleteACLsResult).Filters[0].Err, "INVALID_REQUEST")
	if len(added)+len(removed) > 0 {
		t.Errorf("rejected commands wrote %d and %d records", len(added), len(removed))
	}
}
