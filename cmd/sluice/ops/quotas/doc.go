// Package quotas lists and changes client quotas for the CLI and the console.
package quotas
