package tiering

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/internal/bubble"
)

func TestErasureComparesJSONKeysByValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startForKeys(t, 3)
		register(s, "people-key", "json", `{"type":"object","required":["id"]}`)
		s.Sluice("topic create people -p 2" + quickErasure + "3000")
		stored := fmt.Sprintf("0000000001%x", `{"\u0069d":9007199254740993.0}`)
		s.Sluice(`produce people -f %k{hex}:%v\n -p 0`, stored+":secret")
		s.Sluice(`produce people -f %k{hex}:%v\n -p 1`, fmt.Sprintf("0000000001%x:secret", `{"id":90071992547409930e-1}`))
		s.Sluice("produce people -K| --key-schema latest", `{"id":8}|stays`)

		const erase = `topic erase people {"id":9007199254740993}`
		s.Expect(2, "matches no schema", "topic erase people 7 --check")
		s.Expect(0, "no value", `topic erase people {"id":9007199254740992} --check`)
		s.Expect(1, "never: no tombstone", erase+" --check")
		s.Expect(0, `(?s)wrote 2 tombstones.*no value`, erase+eraseAndWait)
		if values := s.Sluice("consume people -e"); strings.TrimSpace(values) != "stays" {
			t.Errorf("the topic has %q", values)
		}
		s.Expect(0, "no value", erase+eraseAndWait)
		s.Expect(0, "stays", `get people {"id":8}`)
	})
}

func TestErasureSkipsAnExcludedTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault)
		old.Sluice("topic create people orders -p 1")
		old.Sluice("produce orders -K:", "42:order")
		old.Sluice("produce people -K:", "ada:stays")
		old.awaitPlan(map[string]int64{"people-0": 1, "orders-0": 1})
		old.killAll()

		r := startOn(t, 1, old.dir, keepObjects)
		r.Sluice("cluster restore --yes --exclude-topic orders")
		r.Await("no value", "topic erase people 42 --check")

		r.Sluice("topic create orders -p 1")
		r.Expect(1, "prune --topic-id=.*an earlier orders", "topic erase orders 42 --check")
	})
}
