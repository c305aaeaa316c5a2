// Package settings reads and changes the settings of topics, groups and brokers.
// It follows the rules of package service and starts no goroutine.
package settings
