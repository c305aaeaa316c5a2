package format

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/avro"

	"github.com/sluicelog/sluice/log/selector"
)

// parseAvroTime converts the text of a date, time or timestamp to its underlying number.
func parseAvroTime(logical, text string) (int64, error) {
	layout, example := time.RFC3339Nano, "2026-01-31T09:30:00Z"
	switch {
	case logical == "date":
		layout, example = time.DateOnly, "2026-01-31"
	case strings.HasPrefix(logical, "time-"):
		layout, example = time.TimeOnly, "09:30:00"
	case strings.HasPrefix(logical, "local-"):
		layout, example = "2006-01-02T15:04:05", "2026-01-31T09:30:00"
	}
	t, err := selector.ParseTime(layout, text)
	if err != nil {
		return 0, fmt.Errorf("use a number or the form %s", example)
	}
	if layout == time.TimeOnly {
		t = t.AddDate(1970, 0, 0)
	}
	switch unit := logical[strings.LastIndexByte(logical, '-')+1:]; {
	case unit == "date":
		return t.Unix() / (24 * 60 * 60), nil
	case unit == "millis" && t.Equal(time.UnixMilli(t.UnixMilli())):
		return t.UnixMilli(), nil
	case unit == "micros" && t.Equal(time.UnixMicro(t.UnixMicro())):
		return t.UnixMicro(), nil
	case unit == "nanos" && t.Equal(time.Unix(0, t.UnixNano())):
		return t.UnixNano(), nil
	}
	return 0, errors.New("the type cannot hold it exactly")
}

// decimalBytes returns the unscaled value in two's complement. It never rounds.
func decimalBytes(n *AvroNode, text string) ([]byte, error) {
	if n.Scale > maxNumberBytes || n.Size > maxNumberBytes {
		return nil, fmt.Errorf("a scale or size above %d is not supported", maxNumberBytes)
	}
	if strings.Trim(text, "+-.0123456789eE") != "" || !boundedNumber([]byte(text)) {
		return nil, errors.New("use a number")
	}
	r, ok := new(big.Rat).SetString(text)
	if !ok {
		return nil, errors.New("use a number")
	}
	r.Mul(r, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n.Scale)), nil)))
	if !r.IsInt() {
		return nil, fmt.Errorf("use at most %d digits after the point", n.Scale)
	}
	v := r.Num()
	if len(strings.TrimPrefix(v.String(), "-")) > n.Precision {
		return nil, fmt.Errorf("use at most %d digits before the point", n.Precision-n.Scale)
	}
	negative := v.Sign() < 0
	if negative {
		v.Not(v)
	}
	b := v.FillBytes(make([]byte, max(v.BitLen()/8+1, n.Size)))
	for i := 0; negative && i < len(b); i++ {
		b[i] = ^b[i]
	}
	return b, nil
}

func uuidBytes(text string) ([]byte, error) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != len(GUID{}) {
		return nil, errors.New("use 32 hexadecimal digits")
	}
	return b, nil
}

var durationPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^P(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:\.(\d{1,3}))?S)?)?$`)
})

func durationBytes(text string) ([]byte, error) {
	parts := durationPattern().FindStringSubmatch(text)
	if parts == nil {
		return nil, errors.New("use the form P1Y2M3DT4H5M6.789S")
	}
	part := func(i int) uint64 {
		v, _ := strconv.ParseUint("0"+parts[i], 10, 33) // An overflow gives the maximum, which is rejected below.
		return v
	}
	parts[7] = (parts[7] + "000")[:3]
	months, days, millis := 12*part(1)+part(2), part(3), ((part(4)*60+part(5))*60+part(6))*1000+part(7)
	if max(months, days, millis) > math.MaxUint32 {
		return nil, errors.New("it is too long")
	}
	b := avro.Duration{Months: uint32(months), Days: uint32(days), Milliseconds: uint32(millis)}.Bytes()
	return b[:], nil
}
