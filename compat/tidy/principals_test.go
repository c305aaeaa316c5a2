package tidy

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// identitySources lists, for each way to build an identity from a bare name, the files and folders that may use it.
var identitySources = map[string][]string{
	"NewPrincipal": {
		"cmd/sluice/broker/access/authn/",            // logins
		"cmd/sluice/broker/api/login.go",             // a certificate, and the name that a failed login claims
		"cmd/sluice/web/admin/login.go",              // a certificate
		"cmd/sluice/node/peer_tls.go",                // a peer's certificate
		"cmd/sluice/node/declared.go",                // the first entry of super.users
		"cmd/sluice/broker/api/29_describe_acls.go",  // the principal that a client wants explained
		"cmd/sluice/web/delegate/wire.go",            // decodes a forwarded caller
		"cmd/sluice/calls/authors/jobs.go",           // decodes the author of another cluster's job
		"cmd/sluice/broker/access/authz/indirect.go", // the principals that ACLs name
		"cmd/sluice/calls/uses/codec.go",             // decodes a recorded client
		"controller/meta/author.go",                  // decodes a stored author
	},
	"NewAuthor":   {"controller/meta/author.go"},
	"Author":      {"controller/meta/author.go"},
	"acl.Request": nil,
}

// TestPrincipalsArePassedOn fails if code rebuilds a caller's identity from its name, and so drops the rest of it.
func TestPrincipalsArePassedOn(t *testing.T) {
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			var built ast.Expr
			switch n := n.(type) {
			case *ast.CallExpr:
				if sel, ok := n.Fun.(*ast.SelectorExpr); ok && strings.HasPrefix(sel.Sel.Name, "New") {
					built = sel
				}
			case *ast.CompositeLit:
				built = n.Type
			}
			var names []string
			switch e := built.(type) {
			case *ast.Ident:
				names = []string{e.Name}
			case *ast.SelectorExpr:
				names = []string{e.Sel.Name}
				if x, ok := e.X.(*ast.Ident); ok {
					names = append(names, x.Name+"."+e.Sel.Name)
				}
			}
			for _, name := range names {
				allowed, guarded := identitySources[name]
				if guarded && !slices.ContainsFunc(allowed, func(prefix string) bool { return strings.HasPrefix(s.name, prefix) }) {
					t.Errorf("%s:%d: %s builds an identity from a name: pass on the caller's acl.Principal", s.name, s.line(n.Pos()), name)
				}
			}
			return true
		})
	}
}
