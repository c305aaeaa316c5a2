// Package largest lists, for every Kafka API and HTTP route, the requests with the largest legal input and output.
// TestLargestRequests in compat/suites/memory sends them to a broker. The tests of this package need no broker: they fail
// until a new API has an entry in APIs, and a new route has one in Routes.
package largest
