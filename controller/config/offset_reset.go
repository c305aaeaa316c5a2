package config

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// OffsetReset is the strategy of share.auto.offset.reset.
type OffsetReset int8

// The positions at which a share group can start.
const (
	ResetLatest OffsetReset = iota
	ResetEarliest
	ResetByDuration
)

func offsetResets() Valid {
	return Valid{Text: "[latest, earliest, by_duration:PnDTnHnMn.nS]", check: func(name, value string) error {
		if _, _, ok := parseOffsetReset(value); ok {
			return nil
		}
		return invalid(name, value, fmt.Sprintf("Invalid value `%s` for configuration %s. The value must be either "+
			"'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.", value, name))
	}}
}

// byDuration matches the ISO 8601 durations that have a fixed length: days, hours, minutes and seconds.
var byDuration = regexp.MustCompile(
	`^by_duration:(?i)\+?P(?:(\d{1,14})D)?(?:T(?:(\d{1,15})H)?(?:(\d{1,17})M)?(?:(\d{1,18}(?:[.,]\d{0,9})?)S)?)?$`)

// parseOffsetReset parses share.auto.offset.reset. A duration saturates at the largest time.Duration.
func parseOffsetReset(value string) (reset OffsetReset, age time.Duration, ok bool) {
	switch value {
	case "latest":
		return ResetLatest, 0, true
	case "earliest":
		return ResetEarliest, 0, true
	}
	parts := byDuration.FindStringSubmatch(value)
	if parts == nil || strings.ContainsAny(value[len(value)-1:], "PpTt") {
		return ResetLatest, 0, false
	}
	var total float64
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.ParseFloat(strings.Replace(parts[i+1], ",", ".", 1), 64) // an absent part is 0
		total += n * float64(unit)
	}
	if total >= math.MaxInt64 {
		return ResetByDuration, math.MaxInt64, true
	}
	return ResetByDuration, time.Duration(math.Round(total)), true
}
