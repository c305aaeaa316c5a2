package tidy

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// TestConversionsSaturate rejects time.Duration(n) * time.Second, which turns a large setting into a negative one.
func TestConversionsSaturate(t *testing.T) {
	scales := func(number, unit ast.Expr) bool {
		units := []string{"time.Millisecond", "time.Second", "time.Minute", "time.Hour"}
		call, ok := number.(*ast.CallExpr)
		return ok && types.ExprString(call.Fun) == "time.Duration" && slices.Contains(units, types.ExprString(unit))
	}

	for _, s := range sources(t) {
		if s.test || s.folder == "kafkaproto/clock" || layer(s.folder) >= layer("compat") {
			continue
		}

		ast.Inspect(s.file, func(n ast.Node) bool {
			if e, ok := n.(*ast.BinaryExpr); ok && e.Op == token.MUL && (scales(e.X, e.Y) || scales(e.Y, e.X)) {
				t.Errorf("%s:%d: the product can overflow: use units.Duration(n, unit)", s.name, s.line(n.Pos()))
			}
			return true
		})
	}
}
