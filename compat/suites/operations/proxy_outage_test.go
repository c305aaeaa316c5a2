package operations

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestGroupMembersReportAnOutageBehindAProxy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.New(t, 1, cluster.Options{})
		broker, bound := s.Brokers[0], cluster.FreeAddress(t)
		proxy := balance(t, "", bound)
		advertise(broker, bound, proxy)
		s.Start()
		s.Sluice("topic create t -p 1")
		s.Sluice("queue create shared -p 1")
		s.Sluice("queue create jobs -p 1")
		service := process.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		service.Start()

		type member struct {
			*process.Cmd
			stderr string
		}
		var members []member
		for _, line := range []string{"consume t -g g -n 1", "consume shared --share -g shared -n 1", "queue work jobs --post " + service.URL} {
			stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
			s.Must(err)
			defer stderr.Close()

			cmd := site.Command(t, append(strings.Fields(line), "-b", proxy)...)
			cmd.Stderr = stderr
			s.Must(cmd.Start())
			members = append(members, member{cmd, stderr.Name()})
		}

		time.Sleep(10 * time.Second)
		broker.Kill()
		time.Sleep(2 * time.Second)
		for _, m := range members {
			said, err := os.ReadFile(m.stderr)
			if s.Must(err); strings.Count(string(said), proxy+" is unreachable (it closes new connections") != 1 {
				t.Errorf("%v does not say once what it waits for:\n%s", m.Args, said)
			}
		}

		time.Sleep(5 * time.Second)
		s.Start()
		s.Produce("t", 0, 1)
		s.Produce("shared", 0, 1)
		s.Must(members[0].Wait())
		s.Must(members[1].Wait())
		s.Must(members[2].Kill())
	})
}
