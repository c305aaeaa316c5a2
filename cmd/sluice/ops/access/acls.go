package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/controller/acl"
)

func responseError(action string, code int16, message *string) error {
	return ops.Explain(action, kerr.ErrorForCode(code), *cmp.Or(message, new("")))
}

// Filter selects ACLs. An empty field selects all.
type Filter struct {
	Principals, Hosts []string
	Resources         []acl.Resource
	Operations        []acl.Operation
	Pattern           acl.Pattern
	Permission        acl.Permission
	WithBlocks        bool // adds the blocks of users
}

// ACLs returns the selected ACLs, sorted by principal and resource.
func ACLs(ctx context.Context, c *ops.Client, f Filter) ([]acl.Binding, error) {
	f.Pattern, f.Permission = cmp.Or(f.Pattern, acl.AnyPattern), cmp.Or(f.Permission, acl.AnyPermission)
	return ops.Get(ctx, c, func(c *ops.Client) ([]acl.Binding, error) { return f.find(ctx, c) })
}

func (f *Filter) find(ctx context.Context, c *ops.Client) (found []acl.Binding, err error) {
	resources := f.Resources
	if len(resources) == 0 {
		resources = []acl.Resource{{Type: acl.AnyType}}
	}
	for _, r := range resources {
		req := &kmsg.DescribeACLsRequest{
			ResourceType: kmsg.ACLResourceType(r.Type), ResourcePatternType: kmsg.ACLResourcePatternType(f.Pattern),
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionType(f.Permission),
		}
		if r.Type != acl.AnyType {
			req.ResourceName = &r.Name
		}
		if f.WithBlocks {
			calls.WithBlocks.Ask(&req.UnknownTags)
		}
		resp, err := req.RequestWith(ctx, c.Client)
		if err != nil {
			return nil, err
		}
		if err := responseError("list ACLs", resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		for _, of := range resp.Resources {
			for _, a := range of.ACLs {
				found = append(found, acl.Binding{
					Type: acl.ResourceType(of.ResourceType), Name: of.ResourceName, Pattern: acl.Pattern(of.ResourcePatternType),
					Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
				})
			}
		}
	}
	found = slices.DeleteFunc(found, func(b acl.Binding) bool {
		return excludes(f.Principals, b.Principal) || excludes(f.Hosts, b.Host) || excludes(f.Operations, b.Operation)
	})
	slices.SortFunc(found, func(a, b acl.Binding) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Operation, b.Operation),
			cmp.Compare(a.Host, b.Host))
	})
	return slices.Compact(found), nil
}

func excludes[T comparable](filter []T, value T) bool {
	return len(filter) > 0 && !slices.Contains(filter, value)
}

// CreateACLs returns the ACLs that it has created, also after an error.
func CreateACLs(ctx context.Context, c *ops.Client, bindings []acl.Binding) (created []acl.Binding, err error) {
	for _, some := range inSafeOrder(ctx, c, bindings) {
		done, err := createACLs(ctx, c, some)
		created = append(created, done...)
		if err != nil {
			return created, err
		}
	}
	return created, nil
}

func createACLs(ctx context.Context, c *ops.Client, bindings []acl.Binding) ([]acl.Binding, error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, b := range bindings {
		req.Creations = append(req.Creations, aclwire.Creation(b))
	}
	return ops.Get(ctx, c, func(c *ops.Client) (created []acl.Binding, err error) {
		resp, err := req.RequestWith(ctx, c)
		if err != nil {
			return nil, err
		}
		if len(resp.Results) != len(bindings) {
			return nil, fmt.Errorf("the broker returned %d results for %d ACLs", len(resp.Results), len(bindings))
		}
		for i, row := range resp.Results {
			if err = cmp.Or(err, responseError("create ACLs", row.ErrorCode, row.ErrorMessage)); row.ErrorCode == 0 {
				created = append(created, bindings[i])
			}
		}
		return created, err
	})
}

// DeleteACLs deletes exactly the given ACLs, and returns how many existed.
func DeleteACLs(ctx context.Context, c *ops.Client, bindings []acl.Binding) (deleted int64, err error) {
	for _, some := range slices.Backward(inSafeOrder(ctx, c, bindings)) {
		n, err := deleteACLs(ctx, c, some)
		deleted += n
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

func deleteACLs(ctx context.Context, c *ops.Client, bindings []acl.Binding) (deleted int64, err error) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, b := range bindings {
		exact := aclwire.Creation(b)
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: exact.ResourceType, ResourceName: &b.Name, ResourcePatternType: exact.ResourcePatternType,
			Principal: &b.Principal, Host: &b.Host, Operation: exact.Operation, PermissionType: exact.PermissionType,
		})
	}
	err = c.Do(ctx, func(c *ops.Client) error {
		resp, err := req.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		for _, row := range resp.Results {
			err = cmp.Or(err, responseError("delete ACLs", row.ErrorCode, row.ErrorMessage))
			deleted += int64(len(row.MatchingACLs))
		}
		return err
	})
	return deleted, err
}

// Explain returns the decision of a broker's authorizer. An empty principal or host means the client's own. Without
// memberOf, the client has the groups of its login, and another principal has none. It takes one round trip, and a
// resource has few operations to explain.
func Explain(ctx context.Context, c *ops.Client, principal, host string, op acl.Operation, r acl.Resource,
	memberOf ...string,
) (x aclwire.Explanation, err error) {
	groups, err := acl.NewGroups(memberOf...)
	if err != nil {
		return x, ops.Errorf(ops.Invalid, "%v", err)
	}
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourceName = kmsg.ACLResourceType(r.Type), &r.Name
	req.Operation, req.PermissionType = kmsg.ACLOperation(op), kmsg.ACLPermissionTypeAny
	calls.Explain.Ask(&req.UnknownTags)
	if principal != "" {
		if err := checkPrincipal(principal); err != nil {
			return x, err
		}
		req.Principal = &principal
	}
	if !groups.IsZero() {
		calls.MemberOf.PutQuery(&req.UnknownTags, groups)
	}
	if host != "" {
		req.Host = &host
	}
	resp, err := retry.Value(ctx, func() (*kmsg.DescribeACLsResponse, error) { return req.RequestWith(ctx, c) })
	if err != nil {
		return x, err
	}
	if !calls.Explain.Has(&resp.UnknownTags) {
		return x, cmp.Or(responseError("explain", resp.ErrorCode, resp.ErrorMessage),
			errors.New(`only a Sluice broker can explain a decision; "sluice acl list" shows the ACLs of a resource`))
	}
	if x, err = calls.Explain.Get(&resp.UnknownTags); err == nil && !groups.IsZero() && x.Groups != groups {
		err = errors.New("the broker ignored the groups, because its release has none; upgrade it")
	}
	return x, err
}

// MayCreateACLs checks the caller's permission, because CreateAcls has no dry run.
func MayCreateACLs(ctx context.Context, c *ops.Client) error {
	return c.Do(ctx, func(c *ops.Client) error {
		resp, err := calls.DescribeCluster(ctx, c, calls.WithOperations)
		if err == nil && resp.ClusterAuthorizedOperations&(1<<acl.Alter) == 0 {
			err = kerr.ClusterAuthorizationFailed
		}
		return ops.Explain("create ACLs", err, ops.Missing(err, "Alter", "cluster"))
	})
}
