package registry

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// chargeUser makes a change count towards the caller's limit, unless the caller administers the registry.
func (c *call) chargeUser(change *meta.ChangeSchemas) {
	o := &c.registry.o
	if o.UserLimit > 0 && c.image.FeatureLevel() >= feature.Level7 && !o.Authorizer.Permits(c.actor, acl.AlterConfigs, acl.Cluster()) {
		change.User, change.UserLimit = c.actor.Principal.String(), o.UserLimit
	}
}

// listUsage lists the users by what they have stored, the largest first.
func (c *call) listUsage() (outcome, error) {
	type usage struct {
		User     string   `json:"user"`
		Bytes    int64    `json:"bytes"`
		Subjects []string `json:"subjects"`
	}
	if err := c.require(acl.AlterConfigs, ""); err != nil {
		return outcome{}, err
	}
	users := make(map[string]usage)
	c.Schemas.EachCharge(func(user, subject string, bytes int64) {
		u := users[user]
		if u.User, u.Bytes = user, u.Bytes+bytes; subject != "" && (u.Subjects == nil || u.Subjects[len(u.Subjects)-1] != subject) {
			u.Subjects = append(u.Subjects, subject)
		}
		users[user] = u
	})
	return list(c, slices.Values(slices.SortedFunc(maps.Values(users), func(a, b usage) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.User, b.User))
	})), itself)
}

// purgeHidden frees the definitions that no version has any more.
func (c *call) purgeHidden() (outcome, error) {
	if err := c.require(acl.AlterConfigs, ""); err != nil {
		return outcome{}, err
	}
	if err := c.image.FeatureLevel().Require(feature.Level7, "Purging schemas"); err != nil {
		return outcome{}, err
	}
	user, from, to := c.query.Get("user"), c.query.Get("minId"), c.query.Get("maxId")
	low, badLow := strconv.ParseInt(cmp.Or(from, "1"), 10, 32)
	high, badHigh := strconv.ParseInt(cmp.Or(to, strconv.Itoa(math.MaxInt32)), 10, 32)
	if user+from+to == "" || badLow != nil || badHigh != nil || low < 1 || high < low {
		return outcome{}, rules.Errorf(rules.BadRequest, "Select the schemas to purge with user=User:NAME, or with a range of ids in minId and maxId.")
	}
	c.detail = fmt.Sprintf("purge the hidden schemas with ids from %d to %d of %s", low, high, cmp.Or(user, "all users"))
	_, _, before := c.Schemas.Size()
	change := &meta.ChangeSchemas{Epoch: c.Schemas.Epoch(), PurgeUser: user, PurgeFrom: int32(low), PurgeTo: int32(high)}
	return outcome{change: change, body: func(int32) any {
		_, _, after := c.registry.o.Image().Schemas().Size()
		return map[string]int64{"bytesBefore": before, "bytesAfter": after}
	}}, nil
}
