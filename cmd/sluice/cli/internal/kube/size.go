package kube

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// Size describes how many nodes a StatefulSet has, or had before it was deleted or scaled to zero.
type Size struct {
	// Nodes is the highest ordinal that may hold data, plus one.
	Nodes int
	// Stopped means that only volume claims remain, so no node can respond.
	Stopped bool
}

// Size returns the size of a StatefulSet.
func (r Release) Size(ctx context.Context, name string) (Size, error) {
	s, err := r.load(ctx, name)
	if err != nil && !hasStatus(err, http.StatusNotFound) {
		return Size{}, err
	}

	if r.Revision == nil {
		return sizeOf(s, nil), nil
	}

	claims, err := r.claims(ctx, name)
	return sizeOf(s, claims), err
}

// sizeOf ignores the claims while the StatefulSet asks for pods, because the claim of a removed broker may remain.
func sizeOf(s statefulSet, claims []claim) Size {
	if s.Spec.Replicas > 0 {
		return Size{Nodes: s.Spec.Replicas}
	}

	size := Size{Stopped: true}
	for _, p := range s.pods {
		if p.Metadata.DeletionTimestamp == "" {
			size.Nodes = max(size.Nodes, p.ordinal+1)
			size.Stopped = false
		}
	}
	for _, c := range claims {
		size.Nodes = max(size.Nodes, c.ordinal+1)
	}
	return size
}

// claim is the PersistentVolumeClaim of a data directory.
type claim struct {
	Metadata metadata

	ordinal int
}

// claims returns the claims of a StatefulSet that are not being deleted. It goes by their names, as Kubernetes does,
// because a claim that was restored from a snapshot may have no labels.
func (r Release) claims(ctx context.Context, set string) ([]claim, error) {
	var list struct{ Items []claim }
	if err := r.call(ctx, http.MethodGet, r.corePath("persistentvolumeclaims"), nil, &list); err != nil {
		return nil, fmt.Errorf("list the volume claims: %w", err)
	}

	var claims []claim
	for _, c := range list.Items {
		suffix, ok := strings.CutPrefix(c.Metadata.Name, "data-"+set+"-")
		ordinal, err := strconv.Atoi(suffix)
		if ok && err == nil && c.Metadata.DeletionTimestamp == "" {
			c.ordinal = ordinal
			claims = append(claims, c)
		}
	}
	return claims, nil
}
