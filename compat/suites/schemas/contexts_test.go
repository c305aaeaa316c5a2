package schemas

import (
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// Both contexts have the ids 1 and 2, and a subject "money".
func TestConsumeUsesTheContextOfTheSubject(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1, fewShards...)
		for _, c := range [][3]string{{"", "users", "age"}, {":.eu:", "payments", "cents"}} {
			register(s, registryOf(s), c[0]+"money", sr.Schema{Schema: `{"type":"record","name":"M","fields":[{"name":"` + c[2] + `","type":"long"}]}`})
			register(s, registryOf(s), c[0]+c[1]+"-value", sr.Schema{
				Schema:     `{"type":"record","name":"R","fields":[{"name":"m","type":"M"}]}`,
				References: []sr.SchemaReference{{Name: "M", Subject: "money", Version: 1}},
			})
			s.Sluice("topic create -p 1 " + c[1])
			s.Must(s.Connect().ProduceSync(t.Context(), framedRecord(c[1], 2, "\x0e")).FirstErr())
		}
		s.Expect(0, `(?s)payments \{"m":\{"cents":7\}\}.*users \{"m":\{"age":7\}\}|users \{"m":\{"age":7\}\}.*payments \{"m":\{"cents":7\}\}`,
			`consume users payments -e -f %t\x20%v\n`)
	})
}
