package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func (e *env) mirrorPromoteCommand() *cobra.Command {
	var form string
	req := &mirrors.Request{Action: mirrors.Promote}
	cmd := &cobra.Command{
		Use:   "promote NAME",
		Short: "Finish copying and make the topics writable",
		Long: `Stop the producers and consumers of the source first. The command waits for zero lag and copies settings and group
offsets a last time. It fails while the source takes writes or has open transactions.

--force promotes what has been copied so far, aborts open transactions and lists what may be missing. If the source
uses two-phase commit, each open transaction may be prepared and needs --commit or --abort.`,
		Example: `  sluice mirror promote old
  sluice mirror promote primary --force --yes                           # the source is lost
  sluice mirror promote primary --force --commit transfers --abort '*'`,
	}
	f := cmd.Flags()
	yes := f.BoolP("yes", "y", false, "skip the confirmation prompt")
	f.BoolVar(&req.Force, "force", false, "do not wait for the source (may lose data)")
	f.StringArrayVar(&req.Commit, "commit", nil, "commit the open transaction of this transactional id or producer id")
	f.StringArrayVar(&req.Abort, "abort", nil, "abort the open transaction of this id; '*' for all others")
	outputFlag(cmd, &form, formTable)
	return e.onMirror(cmd, func(c *client, name string) error {
		req.Name = name
		status, err := e.confirmMirrorEnd(c, "promote mirror", req, *yes)
		for err == nil && status.State != mirrors.Promoted {
			if status, err = e.mirrorRequest(c, req); err == nil && status.State != mirrors.Promoted {
				e.say("waiting for the mirror: lag %s, %s not copying", knownNumber(status.Lag), count(int64(status.NotCopying), "partition"))
			}
		}
		if err != nil {
			return err
		}
		e.say("mirror %s is promoted; its topics are writable", name)
		l := mirrorListing()
		l.single, l.text = true, func(w io.Writer, _ bool, one []mirrors.Status) { writeMirrorNotes(w, one[0]) }
		return show(e, form, l, []mirrors.Status{status})
	})
}

// confirmMirrorEnd returns the status of a mirror, once the user has agreed to its promotion if it needs one.
func (e *env) confirmMirrorEnd(c *client, verb string, promotion *mirrors.Request, yes bool) (mirrors.Status, error) {
	status, err := e.mirrorRequest(c, &mirrors.Request{Action: mirrors.Describe, Name: promotion.Name})
	if err != nil || status.State == mirrors.Promoted {
		return status, err
	}
	effect := fmt.Sprintf("%s: stop copying %s and accept writes", status.Name, count(int64(status.PartitionCount), "partition"))
	if promotion.Force {
		effect += fmt.Sprintf(", without the records that are not copied yet (lag %s)", knownNumber(status.Lag))
	}
	_, err = e.confirm(verb, []string{effect}, yes, false)
	return status, err
}

func (e *env) mirrorDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Aliases: []string{"rm"},
		Short:   "Delete a mirror and keep its topics",
		Long:    `A mirror that is not promoted is first promoted as with "sluice mirror promote --force". No topic is deleted.`,
		Example: `  sluice mirror delete old          # prompts for confirmation, unless it is promoted
  sluice mirror delete old --yes
  sluice mirror list`,
	}
	yes := cmd.Flags().BoolP("yes", "y", false, "skip the confirmation prompt")
	return e.onMirror(cmd, func(c *client, name string) error {
		promotion := &mirrors.Request{Action: mirrors.Promote, Name: name, Force: true}
		if _, err := e.confirmMirrorEnd(c, "delete mirror", promotion, *yes); err != nil {
			return err
		}
		status, err := e.mirrorRequest(c, promotion)
		if err != nil {
			return fmt.Errorf("mirror promote --force must succeed first: %w", err)
		}
		writeMirrorNotes(e.stdout, status)
		if _, err = e.mirrorRequest(c, &mirrors.Request{Action: mirrors.Delete, Name: name}); err == nil {
			e.say("deleted mirror %s", name)
		}
		return err
	})
}
