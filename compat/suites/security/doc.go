// Package security tests authentication and authorization with whole brokers and real clients.
package security
