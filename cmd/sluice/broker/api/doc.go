// Package api serves Kafka's requests: one row in table.go and one handler file NN_name.go per
// API. A request comes from kafkaproto/server as a frame and leaves as one payload.
//
//	server.Conn ──► dispatch.go ──► NN_name.go ──► replica/engine, controller/…, txn/…
//	                    │                 │
//	               table.go row      Request.Respond ──► server.Conn (answers in order)
//
// Invariants:
//
//	A1  Every API is one row of the table and one file; ApiVersions, metric labels and
//	    docs/reference/compatibility.md come from the row. What has no row is not advertised (GAPS.md).
//	A2  A handler answers exactly once: Respond, Nothing, or Close.
//	A3  A handler runs on its connection's reader. A postponed read (request_order.go) does not, and must not use the
//	    reader's state. A request that waits for a commit, new records or group members is parked with a deadline, and
//	    whatever wakes it responds. The reader itself blocks only where later requests must not overtake, or as back-pressure:
//	      - for earlier requests (request_order.go) and for metadata that the broker has received (catch_up.go);
//	      - for a transaction to include a batch's partition (produce_txn.go);
//	      - for a refresh of the schemas (produce_schema.go) and a share group's topics (filter_schema.go);
//	      - for a guessed coordinator to take over, before a JoinGroup (refer_join.go);
//	      - for the disk and the followers to have room for a batch (produce_admission.go);
//	      - for the leader to take forwarded batches, once their queues are full (produce_forward.go);
//	      - for elections to get the processors, after a wide Metadata request (metadata_storm.go);
//	      - for memory, or a slot for work of which package memory or budget.go limits the amount.
//	A4  Nothing keeps a request's memory after its answer, unless it was copied.
//	A5  A connection's requests take effect in the order sent, and a later response never shows an older state than an
//	    earlier one. A request waits for earlier ones unless request_overlap.go lets its row's class overlap with them.
//	A6  A request that waits for a coordinator, the controller or its turn parks its frame, or gives it up to
//	    frames that wait for memory (retries.go).
//
// Goroutines: a parked fetch that is woken is evaluated on a goroutine that Broker starts and
// Broker.Close waits for. The ranges that a consumer has not continued are verified on such a goroutine too, and
// a connection has at most one that starts its postponed reads and sends its held responses.
package api
