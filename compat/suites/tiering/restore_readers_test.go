//go:build synctests

package tiering

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// startWithACLs returns a rig whose commands run as a super user.
func startWithACLs(t *testing.T, settings ...string) (*rig, *site.Issuer) {
	issuer := site.NewIssuer(t)
	r := start(t, 1, slices.Concat(issuer.Settings(), settings, []string{
		keepObjects, tieredByDefault, withAuthorizer, "super.users=User:admin",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER",
	})...)
	r.Site = r.As(issuer, "admin")
	return r, issuer
}

func TestCopyHasNoMoreReadersThanItsOriginal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, issuer := startWithACLs(t)
		r.Sluice("acl create --principal alice --principal bob --operation all --topic *")
		r.Sluice("acl create --principal bob --operation all --deny --topic payroll")
		r.Sluice("acl create --principal carol --operation read --topic payroll- --prefixed")
		r.Produce("payroll", 0, 3)
		r.awaitBackedUp(map[string]int64{"payroll-0": 3})
		_, before := r.mistake("topic trim payroll --to end --yes")

		const closed = `changed: ACLs that close the new topic .*Deny All for "User:bob" from "\*", Deny Read for "User:carol"`
		line := "topic restore payroll --as payroll-restored --backup " + before
		r.Expect(0, closed, line+" --dry-run")
		if acls := r.Sluice("acl list"); strings.Contains(acls, "payroll-restored") {
			t.Errorf("the dry run has created ACLs:\n%s", acls)
		}
		r.Expect(0, closed, line+" --yes")

		r.As(issuer, "alice").Holds("payroll-restored", 0, 3)
		for _, user := range []string{"bob", "carol"} {
			r.As(issuer, user).Expect(5, "", "consume -e payroll-restored")
		}
		r.As(issuer, "bob").Expect(5, "", "topic delete payroll-restored --yes")
		if got := r.As(issuer, "bob").Try("produce payroll-restored", "forged"); got.Status != 5 {
			t.Errorf("bob is not denied to write: %+v", got)
		}
		r.Sluice("acl delete --principal carol --topic payroll-restored --yes")
		r.As(issuer, "carol").Holds("payroll-restored", 0, 3)
	})
}

func TestRestoreClosesATopicWhoseACLsWereDeletedWithIt(t *testing.T) {
	for open, name := range map[string]string{"false": "pay2", "true": "pay"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r, issuer := startWithACLs(t, "allow.everyone.if.no.acl.found="+open)
				r.Sluice("acl create --principal alice --principal bob --operation read --topic " + map[string]string{"false": "*", "true": "pay"}[open])
				r.Sluice("acl create --principal bob --operation all --deny --topic pay")
				r.Produce("pay", 0, 3)
				r.awaitBackedUp(map[string]int64{"pay-0": 3})
				r.Sluice("topic delete pay --yes")
				r.Sluice("acl delete --topic pay --yes")

				line := "topic restore pay --yes --as " + name
				if created := site.JSON[restore.Report](r.Site, line).CreatedACLs; !strings.Contains(strings.Join(created, " "), `Deny "User:bob"`) {
					t.Errorf("created_acls is %q", created)
				}
				r.Expect(0, `changed: ACLs of the old topic that were deleted .*Deny "User:bob".*\nchanged: ACLs that close`, line)
				r.As(issuer, "alice").Holds(name, 0, 3)
				r.As(issuer, "bob").Expect(5, "", "consume -e "+name)
			})
		})
	}
}

// An ACL on a view suffices to read its records.
func TestRestoreClosesAViewWhoseACLsWereDeletedWithIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		audit := filepath.Join(t.TempDir(), "audit.log")
		r, issuer := startWithACLs(t, "sluice.audit.log.file="+audit)
		r.Sluice("acl create --principal alice --principal bob --operation read --topic *")
		r.Sluice("acl create --principal bob --operation all --deny --topic pay --prefixed")
		r.Produce("pay", 0, 3)
		r.Sluice("topic create pay.all -c view.source=pay -c view.filter=offset>=0")
		r.awaitBackedUp(map[string]int64{"pay-0": 3})
		r.Sluice("topic delete pay --yes")
		r.Sluice("acl delete --topic pay --yes")

		r.Expect(0, `created the ACL Deny "User:bob" .*"pay.all"`, "topic restore pay --yes")
		for _, name := range []string{"pay", "pay.all"} {
			r.As(issuer, "alice").Holds(name, 0, 3)
			r.As(issuer, "bob").Expect(5, "", "consume -e "+name)
		}
		r.Expect(0, `changed: ACLs that close .*"User:bob" from "\*" on view pay.all`, "topic restore pay --yes")

		r.Poll("an audit event that names the topic and the ACL", func() bool {
			text, _ := os.ReadFile(audit)
			return regexp.MustCompile(`:pay".*Deny.*pay\.all`).Match(text)
		})
	})
}

func TestRestoreClosesAViewThatItsSourceOutlived(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, issuer := startWithACLs(t)
		r.Sluice("acl create --principal alice --operation read --topic *")
		r.Sluice("acl create --principal bob --operation read --topic report --prefixed")
		r.Produce("pay", 0, 3)
		r.Sluice("topic create report -c view.source=pay -c view.filter=offset>=0")
		r.awaitBackedUp(map[string]int64{"pay-0": 3})
		_, before := r.mistake("topic trim pay --to 1 --yes")

		r.Sluice("topic delete report --yes")
		r.Produce("pay", 3, 5)
		r.awaitBackedUp(map[string]int64{"pay-0": 5})
		r.Sluice("topic delete pay --yes")

		r.Expect(0, `"User:bob" from "\*" on view report`, "topic restore pay --yes --backup "+before)
		r.As(issuer, "alice").Holds("report", 0, 5)
		r.As(issuer, "bob").Expect(5, "", "consume -e report")
	})
}

// Without the deletion, a later grant would have applied to the topic too.
func TestRestoreKeepsAGrantFromAfterTheBackup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, issuer := startWithACLs(t)
		r.Sluice("acl create --principal alice --operation read --topic pay")
		r.Sluice("acl create --principal bob --operation read --deny --topic pay")
		r.Produce("pay", 0, 3)
		r.awaitBackedUp(map[string]int64{"pay-0": 3})
		r.Sluice("topic delete pay --yes")
		r.Sluice("acl delete --principal bob --topic pay --yes")
		r.Sluice("acl create --principal User:* --operation read --topic pay")

		r.Sluice("topic restore pay --yes")
		for _, user := range []string{"alice", "carol"} {
			r.As(issuer, user).Holds("pay", 0, 3)
		}
		r.As(issuer, "bob").Expect(5, "", "consume -e pay")
		r.Expect(0, `changed: ACLs from after the backup .*Allow "User:\*"`, "topic restore pay --yes")
	})
}

func TestRestoreClosesATopicToTheReadersOfItsSuccessor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, issuer := startWithACLs(t)
		r.Produce("pay", 0, 3)
		r.awaitBackedUp(map[string]int64{"pay-0": 3})
		_, before := r.mistake("topic delete pay --yes")

		r.Produce("pay", 100, 102)
		r.Sluice("acl create --principal alice --operation read --topic *")
		r.Sluice("acl create --principal bob --operation read --topic pay --prefixed")
		r.awaitBackedUp(map[string]int64{"pay-0": 2})

		r.Sluice("topic restore pay --yes --as pay2 --backup " + before)
		r.Sluice("topic delete pay --yes")
		r.Sluice("topic restore pay --yes --backup " + before)
		for _, name := range []string{"pay", "pay2"} {
			r.As(issuer, "alice").Holds(name, 0, 3)
			r.As(issuer, "bob").Expect(5, "", "consume -e "+name)
		}
	})
}

// Bob could never read the topic, and neither the chosen backup nor the cluster has his Deny.
func TestRestoreKeepsTheExceptionToALaterGrant(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, issuer := startWithACLs(t)
		r.Produce("pay", 0, 3)
		r.awaitBackedUp(map[string]int64{"pay-0": 3})
		_, before := r.mistake("topic trim pay --to 1 --yes")

		r.Sluice("acl create --principal bob --operation read --deny --topic pay")
		r.Sluice("acl create --principal alice --principal bob --operation read --topic *")
		r.awaitBackedUp(map[string]int64{"pay-0": 3})
		r.Sluice("topic delete pay --yes")
		r.Sluice("acl delete --principal bob --topic pay --yes")

		r.Sluice("topic restore pay --yes --backup " + before)
		r.As(issuer, "alice").Holds("pay", 0, 3)
		r.As(issuer, "bob").Expect(5, "", "consume -e pay")
	})
}

// The uploads after the chosen backup come back too, and bob could never read those.
func TestRestoreKeepsARestrictionFromAfterTheBackup(t *testing.T) {
	for open, acls := range map[string]struct{ before, after string }{
		"false": {"--principal alice --principal bob --topic *", "--principal bob --deny --topic pay"},
		"true":  {"--principal alice --topic other", "--principal alice --topic pay"},
	} {
		t.Run(open, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r, issuer := startWithACLs(t, "allow.everyone.if.no.acl.found="+open)
				r.Sluice("acl create --operation read " + acls.before)
				r.Produce("pay", 0, 3)
				r.awaitBackedUp(map[string]int64{"pay-0": 3})
				_, before := r.mistake("topic trim pay --to 1 --yes")

				r.Sluice("acl create --operation read " + acls.after)
				r.Produce("pay", 3, 5)
				r.awaitBackedUp(map[string]int64{"pay-0": 5})
				r.Sluice("topic delete pay --yes")
				r.Sluice("acl delete --topic pay --yes")

				r.Expect(0, "changed: ACLs that close", "topic restore pay --yes --backup "+before)
				r.As(issuer, "alice").Holds("pay", 0, 5)
				r.As(issuer, "bob").Expect(5, "", "consume -e pay")
			})
		})
	}
}

// The chosen backup and the cluster both have bob's grant, but he could not read the last uploads.
func TestRestoreKeepsARevocationThatASuccessorHides(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const grant = "acl create --principal bob --operation read --topic pay --prefixed"
		r, issuer := startWithACLs(t)
		r.Sluice(grant)
		r.Produce("pay", 0, 3)
		r.awaitBackedUp(map[string]int64{"pay-0": 3})
		_, before := r.mistake("topic trim pay --to 1 --yes")

		r.Sluice("acl delete --principal bob --topic pay --yes")
		r.Produce("pay", 3, 5)
		r.awaitBackedUp(map[string]int64{"pay-0": 5})
		r.Sluice("topic delete pay --yes")
		r.Produce("other", 0, 1)
		r.awaitBackedUp(map[string]int64{"other-0": 1})

		r.Sluice("topic create -c remote.storage.enable=false pay")
		r.Sluice(grant)
		r.Produce("other", 1, 2)
		r.awaitBackedUp(map[string]int64{"other-0": 2})
		r.Sluice("topic delete pay --yes")

		r.Sluice("topic restore pay --yes --backup " + before)
		r.Holds("pay", 0, 5)
		r.As(issuer, "bob").Expect(5, "", "consume -e pay")
	})
}

// The later topic takes the name of the original or of its view, and leaves no object.
func TestRestoreClosesANameToTheReadersOfAnUntieredSuccessor(t *testing.T) {
	for _, name := range []string{"pay", "report"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r, issuer := startWithACLs(t)
				r.Produce("pay", 0, 3)
				r.Sluice("topic create report -c view.source=pay -c view.filter=offset>=0")
				r.awaitBackedUp(map[string]int64{"pay-0": 3})
				r.Sluice("topic delete pay --yes")

				r.Sluice("topic create -c remote.storage.enable=false " + name)
				r.Sluice("acl create --principal alice --operation read --topic *")
				r.Sluice("acl create --principal bob --operation read --prefixed --topic " + name)
				r.Produce("other", 0, 1)
				r.awaitBackedUp(map[string]int64{"other-0": 1})
				r.Sluice("topic delete --yes " + name)

				r.Sluice("topic restore pay --yes")
				r.As(issuer, "alice").Holds(name, 0, 3)
				r.As(issuer, "bob").Expect(5, "", "consume -e "+name)
			})
		})
	}
}

// A tool deletes alice's ACL and then her topic, and creates both again. The last backup also denies everyone to write.
func TestRestoreDeniesNobodyALiteralGrant(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const grant = "acl create --principal alice --operation read,write --topic orders"
		r, issuer := startWithACLs(t)
		r.Sluice(grant)
		r.Sluice("acl create --principal bob --operation write --topic *")
		r.Produce("orders", 0, 3)
		r.Sluice("acl delete --principal alice --topic orders --yes")
		r.Sluice("acl create --principal User:* --operation write --deny --topic orders")
		r.awaitBackedUp(map[string]int64{"orders-0": 3})
		r.Sluice("topic delete orders --yes")
		r.Sluice("acl delete --principal User:* --topic orders --yes")

		r.Sluice("topic create orders")
		r.Sluice(grant)
		r.Produce("other", 0, 1)
		r.awaitBackedUp(map[string]int64{"other-0": 1})
		r.Sluice("topic delete orders --yes")

		r.Expect(0, `changed: ACLs of the new name that stay in force.*Allow "User:alice"`, "topic restore orders --yes")
		r.As(issuer, "alice").Produce("orders", 3, 4)
		if got := r.As(issuer, "bob").Try("produce orders", "forged"); got.Status != 5 {
			t.Errorf("bob is not denied to write: %+v", got)
		}
		r.As(issuer, "alice").Holds("orders", 0, 4)
	})
}
