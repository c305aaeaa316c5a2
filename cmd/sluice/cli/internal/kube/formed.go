package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// formedVariable has the name of the ConfigMap that recordFormed creates. A container reads it from there when it starts.
const formedVariable = "SLUICE_FORMED"

// JoinOnly returns the reason why the broker of this container must not bootstrap a cluster, or "".
func JoinOnly(getenv func(string) string) string {
	record := getenv(formedVariable)
	if record == "" {
		return ""
	}
	return fmt.Sprintf("this Helm release has formed its cluster, so an empty broker only joins it; start the brokers that have data. "+
		`If all volumes are lost, run "kubectl delete configmap %s" and delete the pods, which bootstraps an empty cluster`, record)
}

type ownerReference struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
}

// hasFormed reports whether a pod proves that the cluster exists.
func hasFormed(sets []statefulSet) bool {
	return slices.ContainsFunc(sets, func(s statefulSet) bool {
		return slices.ContainsFunc(s.pods, func(p pod) bool { return p.ready() && p.Metadata.DeletionTimestamp == "" })
	})
}

// recordFormed creates or updates the ConfigMap which says that the release has formed its cluster.
//
// Its owners are the StatefulSets and their claims, and Kubernetes deletes it with the last of them. So it outlasts the loss
// of all volumes, and an uninstallation that keeps one. After an uninstallation that keeps none, the name is free for a new cluster.
func (r *Roll) recordFormed(ctx context.Context, sets []statefulSet) error {
	var owners []ownerReference
	for _, s := range sets {
		claims, err := r.claims(ctx, s.Metadata.Name)
		if err != nil {
			return err
		}

		owners = append(owners, ownerReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: s.Metadata.Name, UID: s.Metadata.UID})
		for _, c := range claims {
			if c.ordinal < s.Spec.Replicas {
				owners = append(owners, ownerReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Name: c.Metadata.Name, UID: c.Metadata.UID})
			}
		}
	}

	references, err := json.Marshal(owners)
	if err != nil {
		return err
	}

	const configMap = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%[1]q,"ownerReferences":%[2]s},"data":{"name":%[1]q}}`
	name := sets[len(sets)-1].Metadata.Name + "-formed"
	path := r.corePath("configmaps") + "/" + name + "?fieldManager=sluice&force=true"
	if err := r.call(ctx, http.MethodPatch, path, fmt.Appendf(nil, configMap, name, references), nil); err != nil {
		return fmt.Errorf("write ConfigMap %s: %w", name, err)
	}
	return nil
}
