package authn

import (
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// scope reads the settings of a broker, a listener, or a mechanism on a listener. The longest prefix wins.
type scope struct {
	static              *config.Static
	listener, mechanism string
	read                map[string]bool // collects the names that were looked up; may be nil
}

// name returns a key with the scope's prefix.
func (s scope) name(key string) string {
	if s.mechanism != "" {
		key = strings.ToLower(s.mechanism) + "." + key
	}
	if s.listener != "" {
		key = "listener.name." + strings.ToLower(s.listener) + "." + key
	}
	return key
}

// own returns the value that is set with exactly the scope's prefix.
func (s scope) own(key string) (string, bool) {
	if s.read != nil {
		s.read[s.name(key)] = true
	}
	value, _, ok := s.static.Lookup(s.name(key))
	return value, ok
}

func (s scope) get(key string) string {
	switch value, ok := s.own(key); {
	case ok:
		return value
	case s.mechanism != "":
		s.mechanism = ""
	case s.listener != "":
		s.listener = ""
	default:
		return s.static.Get(key)
	}
	return s.get(key)
}

func (s scope) list(key string) []string {
	return strings.FieldsFunc(s.get(key), func(r rune) bool { return r == ',' })
}

func (s scope) number(key string) int64 {
	n, _ := strconv.ParseInt(s.get(key), 10, 64) // config.NewStatic has checked the syntax
	return n
}

func (s scope) millis(key string) time.Duration {
	return units.Duration(max(s.number(key), 0), time.Millisecond)
}
