// Package mirror tests moving data between clusters, on the built binary. The tests with the build tag "kafka" need
// Apache Kafka; compat/clients/mirror runs them.
package mirror
