// Package mirror tests moving data between clusters. The tests with the build tag "kafka" need Apache Kafka;
// compat/suites/clients/mirror runs them.
package mirror
