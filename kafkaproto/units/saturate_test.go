package units

import (
	"math"
	"math/big"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestSaturation(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		check := func(name string, got int64, exact *big.Int, largest int64) {
			want := exact.Int64()
			if exact.Cmp(big.NewInt(largest)) > 0 {
				want = largest
			} else if exact.Cmp(big.NewInt(-largest)) < 0 {
				want = -largest - 1
			}
			if got != want {
				t.Fatalf("%s returns %d for %v, want %d", name, got, exact, want)
			}
		}
		numbers := rapid.OneOf(rapid.Int64(), rapid.SampledFrom([]int64{math.MinInt64, math.MaxInt32, math.MaxInt64}))
		a := numbers.Draw(t, "a")
		b := numbers.Draw(t, "b")
		unit := rapid.Int64Min(1).Draw(t, "unit")

		sum := new(big.Int).Add(big.NewInt(a), big.NewInt(b))
		product := new(big.Int).Mul(big.NewInt(a), big.NewInt(unit))
		check("Add", Add(a, b), sum, math.MaxInt64)
		check("Duration", int64(Duration(a, time.Duration(unit))), product, math.MaxInt64)
		check("Millis32", int64(Millis32(time.Duration(a))), big.NewInt(a/1e6), math.MaxInt32)
	})
}
