package cli

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/cmd/sluice/internal/loggers"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

const (
	// maxStatusBytes keeps a notification below 4,096 bytes, above which systemd ignores it.
	maxStatusBytes = 2000
	// statusTimeout is how long a status may wait for room in the socket. Unlike readiness, it can be dropped.
	statusTimeout = 100 * time.Millisecond
)

// underSystemd reports whether this process is a service of systemd. INVOCATION_ID would not tell: the shells of
// desktop sessions and CI runners inherit it.
func (e *env) underSystemd() bool {
	return e.getenv("NOTIFY_SOCKET") != "" || e.getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid()) || e.logsToJournal()
}

// logsToJournal reports whether standard error is the stream that JOURNAL_STREAM names. See systemd.exec(5).
func (e *env) logsToJournal() bool {
	stream := e.getenv("JOURNAL_STREAM")
	file, ok := e.stderr.(*os.File)
	if !ok || stream == "" {
		return false
	}

	var stat unix.Stat_t
	return unix.Fstat(int(file.Fd()), &stat) == nil && stream == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

// startStatus returns the logger for a starting node. Until end is called, "systemctl status" shows its latest message,
// which says what the start waits for.
func (e *env) startStatus(b broker) (log *slog.Logger, end func()) {
	if !b.underSystemd {
		return b.log, func() {}
	}

	e.notifyStatus("starting")
	return loggers.Follow(b.log, func(summary string) { e.notifyStatus("starting: " + summary) })
}

// notifyExit leaves the reason for the exit in "systemctl status".
func (e *env) notifyExit(err error) {
	if err == nil {
		e.notifyStatus("stopped")
	} else {
		e.notifyStatus("failed: " + strings.ReplaceAll(strings.TrimSpace(errorText(err)), "\n", "; "))
	}
}

// notifyStatus escapes the text, because a line break in it would start another assignment.
func (e *env) notifyStatus(text string) {
	text = wording.Escape(text)
	if len(text) > maxStatusBytes {
		text = text[:maxStatusBytes] + "..."
	}
	e.notifyBefore("STATUS="+strings.ToValidUTF8(text, ""), time.Now().Add(statusTimeout))
}

// notify tells systemd (Type=notify) of a state, when it listens (sd_notify(3)).
func (e *env) notify(state string) { e.notifyBefore(state, time.Time{}) }

func (e *env) notifyBefore(state string, deadline time.Time) {
	name := e.getenv("NOTIFY_SOCKET")
	if name == "" {
		return
	}
	if rest, ok := strings.CutPrefix(name, "@"); ok {
		name = "\x00" + rest // an abstract socket
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		return // a broker serves also when nobody wants to know
	}
	_ = conn.SetWriteDeadline(deadline)
	_, _ = conn.Write([]byte(state))
	_ = conn.Close()
}
