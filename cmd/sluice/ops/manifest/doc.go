// Package manifest reads, writes and applies a YAML file that declares schemas, topics, queues, views, users, ACLs, quotas and limits.
//
// A Loader checks everything that needs no cluster. Compare finds the missing changes and lets the brokers validate them.
// Only Plan.Apply changes anything, and it never deletes a resource or a setting.
package manifest
