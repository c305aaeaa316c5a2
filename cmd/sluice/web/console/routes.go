package console

import (
	"net/http"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// section is an entry of the navigation. Help names its page of the manual, and Icon is an SVG path in a 24 by 24 box.
type section struct{ Text, URL, Help, Icon string }

var sections = []section{
	{"Overview", "/", "start/console", "M3 13h4l3-8 4 14 3-6h4"},
	{"Topics", "/topics", "develop/topics", "M3 8l9-4 9 4-9 4zM3 12.5l9 4 9-4M3 17l9 4 9-4"},
	{"Schemas", "/schemas", "develop/schemas", "M9 4C4 4 9 12 4 12c5 0 0 8 5 8M15 4c5 0 0 8 5 8-5 0 0 8-5 8"},
	{"Groups", "/groups", "develop/groups", "M6 8a3 3 0 1 0 6 0 3 3 0 0 0-6 0M3 20c0-7 12-7 12 0M16 5c3 1 3 5 0 6M18 15c2 1 3 2 3 5"},
	{"Queues", "/queues", "develop/queues", "M3 6v12M7 6v12M11 6v12M15 12h6M18 9l3 3-3 3"},
	{"Transactions", "/transactions", "develop/transactions", "M4 8h16l-4-4M20 16H4l4 4"},
	{"Mirrors", "/mirrors", "backup-and-migration/migrate", "M12 3v18M8 7v10H2zM16 7v10h6z"},
	{"Object storage", "/object-storage", "backup-and-migration/tiering", "M4 6c0-4 16-4 16 0s-16 4-16 0l2 13c2 3 10 3 12 0l2-13"},
	{"Brokers", "/brokers", "operate/maintain", "M4 4h16v6H4zM4 14h16v6H4zM7 7h1M7 17h1"},
	{"Clients", "/clients", "develop/clients", "M5 5h14v10H5zM2 19h20"},
	{"Security", "/security", "security/acls", "M12 3l8 3c0 8-2 12-8 15-6-3-8-7-8-15zM9 12l2 2 4-5"},
}

// Register adds the console's routes, except the root, to a mux. Only topics and pages appear in paths: other names can be
// empty or "..", which browsers would rewrite.
func (c *Console) Register(mux *http.ServeMux) {
	records := unless(c.o.NoRecords, "sluice.http.records")
	transactions := unless(c.o.NoTransactions, "sluice.http.transactions")
	for path, h := range map[string]handler{
		"/topics":                    topicList,
		"/topics-unused":             unusedTopics,
		"/topics/{topic}":            topicRecords,
		"/topics/{topic}/lookup":     records(lookUp),
		"/topics/{topic}/record":     records(oneRecord),
		"/topics/{topic}/partitions": topicPartitions,
		"/topics/{topic}/groups":     topicGroups,
		"/topics/{topic}/settings":   topicSettings.list,
		"/topics/{topic}/schemas":    topicSchemas,
		"/schemas":                   subjectList,
		"/schemas/subject":           subjectDetail,
		"/groups":                    groupList,
		"/groups/detail":             groupDetail,
		"/groups/settings":           groupSettings.list,
		"/queues":                    queueList,
		"/queues/detail":             queueDetail,
		"/queues/letters":            records(pendingLetters),
		"/transactions":              transactions(transactionList),
		"/mirrors":                   mirrorList,
		"/mirrors/detail":            mirrorDetail,
		"/object-storage":            objectStorage,
		"/brokers":                   brokerList,
		"/brokers/settings":          brokerSettings.list,
		"/brokers/reassignments":     reassignmentList,
		"/brokers/balance":           balancePage,
		"/clients":                   clientList,
		"/security":                  userList,
		"/security/blocked":          blockedUserList,
		"/security/acls":             aclList,
		"/security/explain":          explainAccess,
		"/security/authors":          authorList,
		"/security/quotas":           quotaList,
		"/security/limits":           limitList,
		"/docs":                      manualIndex,
		"/docs/{page...}":            manualPage,
	} {
		mux.Handle("GET "+path, c.private(h))
	}
	for path, h := range dialogs(records, transactions) {
		mux.Handle("GET "+path, c.private(h))
		mux.Handle("POST "+path, c.private(h))
	}
	mux.Handle("POST /topics/{topic}/tail", c.private(records(tail))) // The position can be too long for a URL.
	mux.Handle("GET /login", c.public(logIn))
	mux.Handle("POST /login", c.public(logIn))
	mux.Handle("GET /login/start", c.public(startSignOn))
	mux.Handle("GET /login/callback", c.public(finishSignOn))
	mux.Handle("POST /logout", c.public(logOut))
	mux.HandleFunc("GET /assets/{file}", serveAsset)
}

func dialogs(records, transactions func(handler) handler) map[string]handler {
	return map[string]handler{
		"/topics-new":                         serveDialog(createTopic),
		"/topics/{topic}/produce":             records(serveDialog(produce)),
		"/topics/{topic}/view":                serveDialog(createView),
		"/topics/{topic}/add-partitions":      serveDialog(addPartitions),
		"/topics/{topic}/purge":               serveDialog(purgeTopic),
		"/topics/{topic}/trim":                serveDialog(trimTopic),
		"/topics/{topic}/delete":              serveDialog(deleteTopic),
		"/topics/{topic}/settings/edit":       serveDialog(topicSettings.edit),
		"/topics/{topic}/reassign":            serveDialog(reassignPartition),
		"/topics/{topic}/cancel-reassignment": serveDialog(cancelReassignment),
		"/topics/{topic}/replicas":            serveDialog(changeReplication),
		"/schemas/register":                   serveDialog(registerSchema),
		"/schemas/compatibility":              serveDialog(setCompatibility),
		"/schemas/delete":                     serveDialog(deleteSchema),
		"/brokers/drain":                      serveDialog(drainBroker),
		"/mirrors/create":                     serveDialog(createMirror),
		"/mirrors/promote":                    serveDialog(promoteMirror),
		"/mirrors/pause":                      serveDialog(switchMirror),
		"/mirrors/resume":                     serveDialog(switchMirror),
		"/mirrors/delete":                     serveDialog(switchMirror),
		"/queues/create":                      serveDialog(createQueue),
		"/queues/replay":                      serveDialog(replayQueue),
		"/queues/delete":                      serveDialog(deleteQueue),
		"/groups/seek":                        serveDialog(seekGroup),
		"/groups/delete-offsets":              serveDialog(deleteOffsets),
		"/groups/remove-members":              serveDialog(removeMembers),
		"/groups/delete":                      serveDialog(deleteGroup),
		"/groups/settings/edit":               serveDialog(groupSettings.edit),
		"/queues/redrive":                     records(serveDialog(redriveQueue)),
		"/queues/discard":                     records(serveDialog(discardLetters)),
		"/transactions/end":                   transactions(serveDialog(endTransaction)),
		"/brokers/settings/edit":              serveDialog(brokerSettings.edit),
		"/security/password":                  serveDialog(setPassword),
		"/security/delete-user":               serveDialog(deleteUser),
		"/security/block":                     serveDialog(blockUser),
		"/security/unblock":                   serveDialog(unblockUser),
		"/security/acls/create":               serveDialog(createACLs),
		"/security/acls/delete":               serveDialog(deleteACL),
		"/security/take-over":                 serveDialog(takeOver),
		"/security/quotas/edit":               serveDialog(setQuota),
		"/security/limits/edit":               serveDialog(setLimit),
	}
}

// Overview returns the handler of the root page.
func (c *Console) Overview() http.Handler { return c.private(overview) }

func unless(disabled bool, setting string) func(handler) handler {
	return func(h handler) handler {
		if !disabled {
			return h
		}
		return func(*request) (*page, error) {
			return nil, ops.Errorf(ops.Denied, "this page is disabled by %s=none", setting)
		}
	}
}
