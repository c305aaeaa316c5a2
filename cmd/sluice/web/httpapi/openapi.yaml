openapi: 3.0.3
info:
  title: Sluice HTTP API
  version: '1'
  description: >-
    Any broker serves the whole cluster. Callers are the users of the Kafka listeners, and the same ACLs apply.
    A client certificate is also a login. Later releases may add fields to responses.
security: [{basic: []}, {bearer: []}, {}]
paths:
  /api/v1/topics:
    get:
      operationId: listTopics
      summary: List topics
      parameters:
        - $ref: '#/components/parameters/internal'
        - $ref: '#/components/parameters/match'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Topic'}}}}
        default: {$ref: '#/components/responses/Problem'}
    post:
      operationId: createTopic
      summary: Create a topic or view
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewTopic'}}}
      responses:
        '200':
          description: Valid (dry run)
          content: {application/json: {schema: {$ref: '#/components/schemas/Topic'}}}
        '201':
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/Topic'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      operationId: getTopic
      summary: Describe a topic
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/TopicDetail'}}}
        default: {$ref: '#/components/responses/Problem'}
    delete:
      operationId: deleteTopic
      summary: Delete a topic and its views
      parameters:
        - $ref: '#/components/parameters/dry_run'
      responses:
        '200':
          description: OK
          headers: {Sluice-Undo: {description: The command that restores a tiered topic and its deadline, schema: {type: string}}}
          content: {application/json: {schema: {$ref: '#/components/schemas/TopicDetail'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}/partitions:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
    post:
      operationId: addPartitions
      summary: Increase the number of partitions
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PartitionCount'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/PartitionCount'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}/trim:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
    post:
      operationId: trimTopic
      summary: Delete the records before an offset
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Trim'}}}
      responses:
        '200':
          description: OK
          headers: {Sluice-Undo: {description: The command that restores a tiered topic and its deadline, schema: {type: string}}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/OffsetChange'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}/records:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
    post:
      operationId: produceRecords
      summary: Write records, and encode JSON with the topic's schemas if asked
      description: >-
        All records are converted before any is sent. If a broker then fails or rejects some, the problem's detail lists
        the indexes of those that were written, were not, and may have been.
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/NewRecords'}}}
      responses:
        '200':
          description: A dry run has converted the records. The list is empty.
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/ProducedRecord'}}}}
        '201':
          description: All records are written. The list has the order of the request.
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/ProducedRecord'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}/config:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      operationId: getTopicConfig
      summary: List all settings of a topic
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Setting'}}}}
        default: {$ref: '#/components/responses/Problem'}
    patch:
      operationId: alterTopicConfig
      summary: Change settings and return their names; null restores the default
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: {type: string, nullable: true}}}}
      responses:
        '200':
          description: OK
          headers:
            Sluice-Deletes: {description: Stored records that the change deletes, schema: {type: string}}
            Sluice-Warning: {description: Why the change may not do what it says, schema: {type: string}}
            Sluice-Undo: {description: The command that restores a tiered topic and its deadline, schema: {type: string}}
          content: {application/json: {schema: {type: array, items: {type: string}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}/keys/{key}:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
      - {name: key, in: path, required: true, schema: {type: string}}
    get:
      operationId: findKey
      summary: Look up a key, which may be empty
      parameters:
        - $ref: '#/components/parameters/mode'
        - $ref: '#/components/parameters/from'
        - $ref: '#/components/parameters/to'
        - $ref: '#/components/parameters/limit'
        - $ref: '#/components/parameters/next'
        - $ref: '#/components/parameters/by'
        - $ref: '#/components/parameters/partition'
        - $ref: '#/components/parameters/isolation'
        - $ref: '#/components/parameters/values'
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/key_encoding'
        - $ref: '#/components/parameters/value_encoding'
      responses:
        '200': {$ref: '#/components/responses/Lookup'}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}/keys:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
    get:
      operationId: findKeyByQuery
      summary: Look up a key that a path cannot hold
      parameters:
        - $ref: '#/components/parameters/key'
        - $ref: '#/components/parameters/mode'
        - $ref: '#/components/parameters/from'
        - $ref: '#/components/parameters/to'
        - $ref: '#/components/parameters/limit'
        - $ref: '#/components/parameters/next'
        - $ref: '#/components/parameters/by'
        - $ref: '#/components/parameters/partition'
        - $ref: '#/components/parameters/isolation'
        - $ref: '#/components/parameters/values'
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/key_encoding'
        - $ref: '#/components/parameters/value_encoding'
      responses:
        '200': {$ref: '#/components/responses/Lookup'}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/topics/{topic}/partitions/{partition}/records/{offset}:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string}}
      - {name: partition, in: path, required: true, schema: {type: integer, format: int32}}
      - {name: offset, in: path, required: true, schema: {type: integer, format: int64}}
    get:
      operationId: getRecord
      summary: Read the record at an offset
      parameters:
        - $ref: '#/components/parameters/isolation'
        - $ref: '#/components/parameters/values'
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/key_encoding'
        - $ref: '#/components/parameters/value_encoding'
      responses:
        '200': {$ref: '#/components/responses/Lookup'}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/messages/{id}:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string}}
    get:
      operationId: getRecordById
      summary: Read the record with an id
      parameters:
        - $ref: '#/components/parameters/isolation'
        - $ref: '#/components/parameters/values'
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/key_encoding'
        - $ref: '#/components/parameters/value_encoding'
      responses:
        '200': {$ref: '#/components/responses/Lookup'}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/groups:
    get:
      operationId: listGroups
      summary: List groups of all types with their lag
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Group'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/groups/{group}:
    parameters:
      - {name: group, in: path, required: true, schema: {type: string}}
    get:
      operationId: getGroup
      summary: Describe a group
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/GroupDetail'}}}
        default: {$ref: '#/components/responses/Problem'}
    delete:
      operationId: deleteGroup
      summary: Delete an empty group
      parameters:
        - $ref: '#/components/parameters/dry_run'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DeletedOffsets'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/groups/{group}/offsets:
    parameters:
      - {name: group, in: path, required: true, schema: {type: string}}
    get:
      operationId: listOffsets
      summary: List committed offsets
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Offset'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/groups/{group}/offsets/{topic}:
    parameters:
      - {name: group, in: path, required: true, schema: {type: string}}
      - {name: topic, in: path, required: true, schema: {type: string}}
    delete:
      operationId: deleteOffsets
      summary: Delete the offsets for a topic
      parameters:
        - $ref: '#/components/parameters/dry_run'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DeletedOffsets'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/groups/{group}/seek:
    parameters:
      - {name: group, in: path, required: true, schema: {type: string}}
    post:
      operationId: seekGroup
      summary: Reset the offsets of an empty group
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Seek'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/OffsetChange'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/groups/{group}/config:
    parameters:
      - {name: group, in: path, required: true, schema: {type: string}}
    get:
      operationId: getGroupConfig
      summary: List all settings of a group
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Setting'}}}}
        default: {$ref: '#/components/responses/Problem'}
    patch:
      operationId: alterGroupConfig
      summary: Change settings and return their names; null restores the default
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: {type: string, nullable: true}}}}
      responses:
        '200':
          description: OK
          headers:
            Sluice-Deletes: {description: Stored records that the change deletes, schema: {type: string}}
            Sluice-Warning: {description: Why the change may not do what it says, schema: {type: string}}
            Sluice-Undo: {description: The command that restores a tiered topic and its deadline, schema: {type: string}}
          content: {application/json: {schema: {type: array, items: {type: string}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/blocked-users:
    get:
      operationId: listBlockedUsers
      summary: List the blocked users
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/BlockedUser'}}}}
        default: {$ref: '#/components/responses/Problem'}
    post:
      operationId: blockUser
      summary: End all access of a user
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [name], properties: {name: {type: string}}}}}
      responses: &blocked
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/BlockedUser'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/blocked-users/{user}:
    parameters:
      - {name: user, in: path, required: true, schema: {type: string}}
    delete:
      operationId: unblockUser
      summary: Remove the block of a user
      parameters:
        - $ref: '#/components/parameters/dry_run'
      responses: *blocked
  /api/v1/cluster:
    get:
      operationId: getCluster
      summary: List brokers and count partitions
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/cluster/health:
    get:
      operationId: getHealth
      summary: Report what is degraded; the status is 200 either way
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/cluster/log-dirs:
    get:
      operationId: listLogDirs
      summary: Report disk usage
      parameters:
        - $ref: '#/components/parameters/topic'
      responses:
        '200':
          description: OK
          headers: {Sluice-Incomplete: {description: Why elements are missing, schema: {type: string}}}
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/LogDir'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/cluster/brokers/{broker}/config:
    parameters:
      - {name: broker, in: path, required: true, schema: {type: string}, description: A node id. PATCH also accepts all.}
    get:
      operationId: getBrokerConfig
      summary: List all settings of a broker
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Setting'}}}}
        default: {$ref: '#/components/responses/Problem'}
    patch:
      operationId: alterBrokerConfig
      summary: Change settings and return their names; null restores the default
      parameters:
        - $ref: '#/components/parameters/dry_run'
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: {type: string, nullable: true}}}}
      responses:
        '200':
          description: OK
          headers:
            Sluice-Deletes: {description: Stored records that the change deletes, schema: {type: string}}
            Sluice-Warning: {description: Why the change may not do what it says, schema: {type: string}}
            Sluice-Undo: {description: The command that restores a tiered topic and its deadline, schema: {type: string}}
          content: {application/json: {schema: {type: array, items: {type: string}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/transactions:
    get:
      operationId: listTransactions
      summary: List transactional ids
      parameters:
        - $ref: '#/components/parameters/state'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/Transaction'}}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/transactions/{id}:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string}}
    get:
      operationId: getTransaction
      summary: Describe a transactional id
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Transaction'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/transactions/{id}/prepare:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string}}
    post:
      operationId: prepareTransaction
      summary: Run the first phase of two-phase commit
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/Prepare'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Transaction'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/transactions/{id}/complete:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string}}
    post:
      operationId: completeTransaction
      summary: Run the second phase of two-phase commit
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Complete'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Outcome'}}}
        default: {$ref: '#/components/responses/Problem'}
  /api/v1/safe-to-restart:
    get:
      operationId: safeToRestart
      summary: Check whether a broker can be stopped
      security: []
      parameters:
        - $ref: '#/components/parameters/node'
      responses:
        '200':
          description: Safe
          content: {application/json: {schema: {$ref: '#/components/schemas/Restart'}}}
        '409':
          description: Not safe
          content: {application/json: {schema: {$ref: '#/components/schemas/Restart'}}}
        default: {$ref: '#/components/responses/Text'}
  /api/v1/openapi.yaml:
    get:
      operationId: getOpenAPI
      summary: Return this document
      security: []
      responses:
        '200':
          description: OK
          content: {application/yaml: {}}
        default: {$ref: '#/components/responses/Text'}
  /livez:
    get:
      operationId: live
      summary: Check that the process responds
      security: []
      responses:
        '200':
          description: OK
          content: {text/plain: {}}
        default: {$ref: '#/components/responses/Text'}
  /readyz:
    get:
      operationId: ready
      summary: Check that the broker serves clients; 503 otherwise
      security: []
      parameters:
        - $ref: '#/components/parameters/verbose'
      responses:
        '200':
          description: OK
          content: {text/plain: {}}
        default: {$ref: '#/components/responses/Text'}
  /metrics:
    get:
      operationId: metrics
      summary: Return Prometheus metrics
      security: []
      responses:
        '200':
          description: OK
          content: {text/plain: {}}
        default: {$ref: '#/components/responses/Text'}
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
    bearer: {type: http, scheme: bearer, bearerFormat: JWT}
  responses:
    Problem:
      description: 400 invalid, 401 not logged in, 403 denied, 404 not found, 409 conflict, 503 unavailable
      headers: {Sluice-Undo: {description: The command that restores a tiered topic if the request may have deleted records, schema: {type: string}}}
      content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}
    Text:
      description: The reason for the failure
      content: {text/plain: {}}
    Lookup:
      description: The records, newest first
      content:
        application/json: {schema: {$ref: '#/components/schemas/Lookup'}}
        application/x-ndjson: {}
  parameters:
    dry_run: {name: dry_run, in: query, schema: {type: boolean}, description: 'Report the effect and change nothing.'}
    internal: {name: internal, in: query, schema: {type: boolean}, description: 'Include internal topics.'}
    match: {name: match, in: query, schema: {type: array, items: {type: string}}, description: 'An RE2 expression for the whole name.'}
    topic: {name: topic, in: query, schema: {type: array, items: {type: string}}, description: 'Only these topics.'}
    node: {name: node, in: query, schema: {type: integer, format: int32}, description: 'The broker to check. The default is this one.'}
    verbose: {name: verbose, in: query, schema: {type: string}, description: 'List every check.'}
    state: {name: state, in: query, schema: {type: string}, description: 'The value prepared selects prepared transactions.'}
    key: {name: key, in: query, required: true, schema: {type: string}, description: 'The key.'}
    mode: {name: mode, in: query, schema: {type: string, enum: [latest, all]}, description: 'The newest record or every version.'}
    from: {name: from, in: query, schema: {type: string}, description: 'The first offset or time.'}
    to: {name: to, in: query, schema: {type: string}, description: 'The exclusive last offset or time.'}
    limit: {name: limit, in: query, schema: {type: integer, format: int32}, description: 'The maximum number of versions.'}
    next: {name: next, in: query, schema: {type: string}, description: 'The cursor of the previous response.'}
    by: {name: by, in: query, schema: {type: string}, description: 'key or header:NAME.'}
    partition: {name: partition, in: query, schema: {type: array, items: {type: integer, format: int32}}, description: 'Only these partitions.'}
    isolation: {name: isolation, in: query, schema: {type: string, enum: [read_committed, read_uncommitted]}, description: 'The default is read_committed.'}
    values: {name: values, in: query, schema: {type: boolean}, description: 'false omits the values.'}
    format: {name: format, in: query, schema: {type: string, enum: [json, ndjson]}, description: 'ndjson streams one record per line.'}
    key_encoding: {name: key_encoding, in: query, schema: {type: string}, description: 'text, hex, base64, int32 or int64.'}
    value_encoding: {name: value_encoding, in: query, schema: {type: string}, description: 'text, hex, base64, int32 or int64.'}
  schemas:
    Problem:
      type: object
      description: RFC 9457 problem details. code is the name of a Kafka error.
      required: [title, status, detail, code]
      properties:
        title: {type: string}
        status: {type: integer, format: int32}
        detail: {type: string}
        code: {type: string}
        answer: {$ref: '#/components/schemas/Lookup'}
    Topic:
      type: object
      required: [name, id, partitions, replicas, internal]
      properties:
        name: {type: string}
        id: {type: string}
        partitions: {type: integer, format: int32}
        replicas: {type: integer, format: int32}
        internal: {type: boolean}
    BlockedUser:
      type: object
      required: [name]
      properties:
        name: {type: string}
        stops: {type: array, items: {type: string}, description: The work and the delegation tokens that a new block stops.}
        matches: {type: array, items: {type: string}, description: 'What has the name of a new block, such as 2 ACLs.'}
        mirror: {type: string, description: The mirror that has copied the block and keeps it equal to its source's.}
        warnings: {type: array, items: {type: string}, description: Why the change may not have the intended effect.}
    NewRecords:
      type: object
      required: [records]
      properties:
        records: {type: array, minItems: 1, maxItems: 1000, items: {$ref: '#/components/schemas/NewRecord'}}
        key_encoding: &encoding
          type: string
          enum: [text, json, base64, hex, int32, int64]
          description: json takes any JSON value, and the others take a string. The default is text.
        value_encoding: *encoding
        header_encoding: *encoding
        key_schema: {type: string, description: 'Encodes JSON with a version of TOPIC-key: latest, a number or id:N.'}
        value_schema: {type: string, description: 'Encodes JSON with a version of TOPIC-value: latest, a number or id:N.'}
        key_message: &message {type: string, description: The name of a Protobuf message. The default is the first.}
        value_message: *message
        partitioner:
          type: string
          enum: [java, librdkafka, sarama]
          description: Places the keys. The default is java. In a dry run, Sluice-Warning reports a record that misses its key. Otherwise it reports only a tombstone, and only if the topic's oldest 200 records have a misplaced key.
    NewRecord:
      type: object
      required: [value]
      properties:
        key: {nullable: true}
        value: {nullable: true, description: A null value is a tombstone.}
        partition: {type: integer, format: int32, minimum: 0, description: The default is chosen by key.}
        headers:
          type: array
          items: {type: object, required: [key], properties: {key: {type: string}, value: {nullable: true}}}
    ProducedRecord:
      type: object
      required: [topic, partition, offset, timestamp_ms]
      properties:
        topic: {type: string}
        partition: {type: integer, format: int32}
        offset: {type: integer, format: int64}
        timestamp_ms: {type: integer, format: int64}
    NewTopic:
      type: object
      description: Omitted fields take the broker's defaults.
      required: [name]
      properties:
        name: {type: string}
        partitions: {type: integer, format: int32}
        replicas: {type: integer, format: int32}
        config: {type: object, additionalProperties: {type: string}}
    TopicDetail:
      type: object
      description: records counts offsets, and is null for a view or an unavailable partition. Only a deletion has active_groups, views and warning.
      required: [name, id, partitions, replicas, internal, records, partition_list, config]
      properties:
        name: {type: string}
        id: {type: string}
        partitions: {type: integer, format: int32}
        replicas: {type: integer, format: int32}
        internal: {type: boolean}
        view_of: {type: string}
        records: {type: integer, format: int64, nullable: true}
        size_bytes: {type: integer, format: int64}
        partition_list: {type: array, items: {$ref: '#/components/schemas/Partition'}}
        config: {type: array, items: {$ref: '#/components/schemas/TopicSetting'}}
        active_groups: {type: array, items: {type: string}}
        views: {type: array, items: {$ref: '#/components/schemas/View'}}
        warning: {type: string, description: The cluster state that is lost with an internal topic.}
    View:
      type: object
      required: [name]
      properties:
        name: {type: string}
        active_groups: {type: array, items: {type: string}}
    TopicSetting:
      type: object
      required: [name, value, source]
      properties:
        name: {type: string}
        value: {type: string}
        source: {type: string}
    Partition:
      type: object
      description: Without a leader, leader and the offsets are -1.
      required: [partition, leader, leader_epoch, replicas, in_sync, start_offset, end_offset]
      properties:
        partition: {type: integer, format: int32}
        leader: {type: integer, format: int32}
        leader_epoch: {type: integer, format: int32}
        replicas: {type: array, items: {type: integer, format: int32}}
        in_sync: {type: array, items: {type: integer, format: int32}, nullable: true}
        start_offset: {type: integer, format: int64}
        end_offset: {type: integer, format: int64}
        last_stable_offset: {type: integer, format: int64}
        size_bytes: {type: integer, format: int64}
        remote: {$ref: '#/components/schemas/Tier'}
    Tier:
      type: object
      description: Where the records of a tiered partition are, according to its leader.
      required: [state, local_start_offset, uploaded_end_offset, local_bytes, remote_bytes, pending_bytes, upload_lag_ms]
      properties:
        state: {type: string, description: 'ok, paused, retrying, stale, stopped or bad-objects'}
        reason: {type: string}
        local_start_offset: {type: integer, format: int64}
        uploaded_end_offset: {type: integer, format: int64}
        local_bytes: {type: integer, format: int64}
        remote_bytes: {type: integer, format: int64}
        pending_bytes: {type: integer, format: int64}
        upload_lag_ms: {type: integer, format: int64}
    PartitionCount:
      type: object
      required: [total]
      properties:
        total: {type: integer, format: int32}
        force: {type: boolean, description: Also grows a compacted topic that has records.}
    Trim:
      type: object
      description: to is an offset expression such as 100, -10, end or @-7d.
      required: [to]
      properties:
        to: {type: string}
        partitions: {type: array, items: {type: integer, format: int32}}
    OffsetChange:
      type: object
      description: from_offset is -1 if there was none.
      required: [topic, partition, from_offset, to_offset, end_offset]
      properties:
        topic: {type: string}
        partition: {type: integer, format: int32}
        from_offset: {type: integer, format: int64}
        to_offset: {type: integer, format: int64}
        end_offset: {type: integer, format: int64}
    Setting:
      type: object
      required: [name, value, source, default, sensitive]
      properties:
        name: {type: string}
        value: {type: string, nullable: true}
        source: {type: string}
        default: {type: string, nullable: true}
        sensitive: {type: boolean}
        overridden_by: {type: string, description: The broker key whose value applies instead.}
        overridden_on: {type: array, items: {type: integer}, description: 'The brokers on which it does, unless that is all.'}
    Group:
      type: object
      description: lag is null if it is unknown.
      required: [name, state, type, protocol_type, coordinator, lag]
      properties:
        name: {type: string}
        state: {type: string}
        type: {type: string}
        protocol_type: {type: string}
        coordinator: {type: integer, format: int32}
        lag: {type: integer, format: int64, nullable: true}
    GroupDetail:
      type: object
      required: [name, state, type, protocol_type, coordinator, protocol, members, lag, partitions]
      properties:
        name: {type: string}
        state: {type: string}
        type: {type: string}
        protocol_type: {type: string}
        coordinator: {type: integer, format: int32}
        protocol: {type: string}
        members: {type: array, items: {$ref: '#/components/schemas/Member'}}
        lag: {type: integer, format: int64}
        partitions: {type: array, items: {$ref: '#/components/schemas/Lag'}}
        problems: {type: array, items: {$ref: '#/components/schemas/GroupProblem'}}
        progress: {$ref: '#/components/schemas/GroupProgress'}
        rebalances: {type: array, items: {$ref: '#/components/schemas/Rebalance'}}
    Rebalance:
      type: object
      description: One of a group's last rebalances, newest first, or a member that was removed during one (overlaps).
      required: [at_ms, duration_ms, cause, explanation]
      properties:
        at_ms: {type: integer, format: int64}
        duration_ms: {type: integer, format: int64, nullable: true, description: null while it runs or if the coordinator changed first}
        running: {type: boolean}
        cause:
          type: string
          enum: [joined, rejoined, left, topics_changed, evicted, slow_poll, session_timeout, rebalance_timeout, join_timeout, coordinator_paused]
        removed: {type: boolean}
        overlaps: {type: boolean}
        other_changes: {type: integer, description: the joins and departures that extended it}
        client_id: {type: string}
        instance_id: {type: string}
        host: {type: string}
        explanation: {type: string}
        client_reason: {type: string}
        remedy: {type: string}
    GroupProgress:
      type: object
      description: The mean rates of up to a minute, in offsets per second, and why the group lags.
      required: [consumed_per_second, produced_per_second, sampled_ms]
      properties:
        cause: {type: string, enum: [stopped, blocked, rebalancing, records_deleted, no_commit, slow, catching_up, measuring]}
        explanation: {type: string}
        consumed_per_second: {type: number}
        produced_per_second: {type: number}
        sampled_ms: {type: integer, format: int64}
        last_commit_ms: {type: integer, format: int64}
        offsets_expire_ms: {type: integer, format: int64, description: when the first offset of a group without members expires}
        silent_members: {type: array, items: {$ref: '#/components/schemas/SilentMember'}}
    SilentMember:
      type: object
      description: A member that has stopped its heartbeats.
      required: [id, client_id, host, silent_ms, session_timeout_ms]
      properties:
        id: {type: string}
        client_id: {type: string}
        host: {type: string}
        silent_ms: {type: integer, format: int64}
        session_timeout_ms: {type: integer, format: int64}
        wait_ms: {type: integer, format: int64, description: how much longer the group waits at most}
        unused: {type: boolean, description: a member id with which no member has joined}
    GroupProblem:
      type: object
      description: A reason why a queue makes no progress, or why acked retention keeps its records.
      required: [kind, group, partitions, text, remedy]
      properties:
        kind: {type: string}
        group: {type: string}
        partitions: {type: array, items: {type: string}}
        text: {type: string}
        remedy: {type: string}
    Member:
      type: object
      required: [id, client_id, host, partitions]
      properties:
        id: {type: string}
        instance_id: {type: string}
        client_id: {type: string}
        host: {type: string}
        partitions: {type: integer, format: int32}
    Lag:
      type: object
      description: lag_ms is the age of the first unread record. end_offset is -1 if the partition is unavailable.
      required: [topic, partition, committed_offset, start_offset, end_offset, lag, lag_ms]
      properties:
        topic: {type: string}
        partition: {type: integer, format: int32}
        committed_offset: {type: integer, format: int64}
        start_offset: {type: integer, format: int64}
        end_offset: {type: integer, format: int64}
        lag: {type: integer, format: int64}
        lag_ms: {type: integer, format: int64, nullable: true}
        member: {type: string}
        blocked_by: {$ref: '#/components/schemas/Blocker'}
    Blocker:
      type: object
      description: The open transaction at which read_committed consumers stop.
      required: [offset]
      properties:
        offset: {type: integer, format: int64}
        producer_id: {type: integer, format: int64}
        transactional_id: {type: string}
        state: {type: string}
        started_ms: {type: integer, format: int64}
    DeletedOffsets:
      type: object
      required: [name, offsets, topics]
      properties:
        name: {type: string}
        offsets: {type: integer, format: int32}
        topics: {type: integer, format: int32}
    Offset:
      type: object
      required: [topic, partition, offset, leader_epoch, metadata]
      properties:
        topic: {type: string}
        partition: {type: integer, format: int32}
        offset: {type: integer, format: int64}
        leader_epoch: {type: integer, format: int32}
        metadata: {type: string}
        metadata_base64: {type: string, format: byte, description: the bytes of metadata that is not UTF-8}
    Seek:
      type: object
      description: Give exactly one of to, by and to_group. topics maps names to partitions; an empty list means the whole topic.
      properties:
        to: {type: string}
        by: {type: integer, format: int64}
        to_group: {type: string}
        topics: {type: object, additionalProperties: {type: array, items: {type: integer, format: int32}}}
        share: {type: boolean}
    LogDir:
      type: object
      required: [broker, path, size_bytes, total_bytes, free_bytes, replicas]
      properties:
        broker: {type: integer, format: int32}
        path: {type: string}
        size_bytes: {type: integer, format: int64}
        total_bytes: {type: integer, format: int64}
        free_bytes: {type: integer, format: int64}
        replicas: {type: array, items: {$ref: '#/components/schemas/ReplicaSize'}}
        error: {type: string, description: Why the directory could not be described.}
        wal: {$ref: '#/components/schemas/WALDir'}
    WALDir:
      type: object
      description: The broker's sluice.wal.dir, if that is set.
      required: [path, size_bytes, total_bytes, free_bytes]
      properties:
        path: {type: string}
        size_bytes: {type: integer, format: int64}
        total_bytes: {type: integer, format: int64}
        free_bytes: {type: integer, format: int64}
    ReplicaSize:
      type: object
      required: [topic, partition, size_bytes]
      properties:
        topic: {type: string}
        partition: {type: integer, format: int32}
        size_bytes: {type: integer, format: int64}
    Cluster:
      type: object
      required: [id, controller, brokers, partitions]
      properties:
        id: {type: string}
        controller: {type: integer, format: int32}
        brokers: {type: array, items: {$ref: '#/components/schemas/Broker'}}
        partitions: {$ref: '#/components/schemas/PartitionCounts'}
        controllers: {type: array, items: {$ref: '#/components/schemas/Controller'}, description: The dedicated controllers.}
        notes: {type: array, items: {type: string}, description: Checks that were skipped for lack of a permission.}
        reassignments: {type: array, items: {$ref: '#/components/schemas/Reassignment'}}
    Reassignment:
      type: object
      description: Sizes are sums over the new replicas, or -1 if unknown.
      required: [topic, partition, from, to, bytes_left, total_bytes]
      properties:
        topic: {type: string}
        partition: {type: integer, format: int32}
        from: {type: array, items: {type: integer, format: int32}}
        to: {type: array, items: {type: integer, format: int32}}
        bytes_left: {type: integer, format: int64}
        total_bytes: {type: integer, format: int64}
        bytes_per_second: {$ref: '#/components/schemas/CopyRates'}
        throttle: {$ref: '#/components/schemas/Throttle'}
        warning: {type: string, description: Why the reassignment does not catch up.}
    CopyRates:
      type: object
      required: [copied, written]
      properties:
        copied: {type: integer, format: int64}
        written: {type: integer, format: int64}
    Throttle:
      type: object
      required: [setting, broker, bytes_per_second]
      properties:
        setting: {type: string}
        broker: {type: integer, format: int32}
        bytes_per_second: {type: integer, format: int64}
    Controller:
      type: object
      required: [id, address, rack, state, active]
      properties:
        id: {type: integer, format: int32}
        address: {type: string}
        rack: {type: string}
        state: {type: string, enum: [up, down]}
        active: {type: boolean}
    Broker:
      type: object
      required: [id, address, rack, state, draining, controller, leads, replicas, in_sync]
      properties:
        id: {type: integer, format: int32}
        address: {type: string}
        rack: {type: string}
        state: {type: string, enum: [up, fenced, unreachable, missing]}
        draining: {type: boolean}
        controller: {type: boolean}
        leads: {type: integer, format: int32}
        replicas: {type: integer, format: int32}
        in_sync: {type: integer, format: int32}
    PartitionCounts:
      type: object
      required: [all, internal, moving, leaderless, under_replicated, under_min_isr, at_min_isr]
      properties:
        all: {type: integer, format: int32}
        internal: {type: integer, format: int32}
        moving: {type: integer, format: int32}
        leaderless: {type: integer, format: int32}
        under_replicated: {type: integer, format: int32}
        under_min_isr: {type: integer, format: int32}
        at_min_isr: {type: integer, format: int32}
    Health:
      type: object
      required: [healthy, degraded, works, todo]
      properties:
        healthy: {type: boolean}
        degraded: {type: array, items: {$ref: '#/components/schemas/Symptom'}}
        works: {type: array, items: {type: string}}
        todo: {type: array, items: {type: string}}
        warnings: {type: array, items: {$ref: '#/components/schemas/Symptom'}}
        open_listeners: {type: array, items: {$ref: '#/components/schemas/OpenListener'}}
        notes: {type: array, items: {type: string}, description: Checks that were skipped for lack of a permission.}
    OpenListener:
      type: object
      description: A listener that takes clients without a login, or without TLS.
      required: [name, addresses, anonymous, cleartext, watched_ms, brokers]
      properties:
        name: {type: string}
        addresses: {type: array, items: {type: string}}
        anonymous: {type: boolean}
        cleartext: {type: boolean}
        clients: {type: array, items: {$ref: '#/components/schemas/Visitor'}, description: The latest five of those clients.}
        watched_ms: {type: integer, format: int64, description: For how long all of the brokers have recorded their clients.}
        brokers: {type: array, items: {type: integer, format: int32}}
    Visitor:
      type: object
      required: [principal, client_id, host, idle_ms]
      properties:
        principal: {type: string}
        client_id: {type: string}
        host: {type: string}
        idle_ms: {type: integer, format: int64}
    Symptom:
      type: object
      required: [kind, text, brokers, partitions]
      properties:
        kind: {type: string}
        text: {type: string}
        brokers: {type: array, items: {type: integer, format: int32}, nullable: true}
        partitions: {type: array, items: {type: string}, nullable: true}
        topics: {type: array, items: {type: string}}
        group: {type: string}
        remedy: {type: string}
    Restart:
      type: object
      required: [node, safe, reasons, notes]
      properties:
        node: {type: integer, format: int32}
        safe: {type: boolean}
        replaceable: {type: boolean, description: Whether it is safe if the node gets another configuration}
        acls: {type: boolean, description: "Whether ACLs or blocks are stored, so that a node needs authorizer.class.name"}
        reasons: {type: array, items: {type: string}, nullable: true}
        notes: {type: array, items: {type: string}, nullable: true}
    Transaction:
      type: object
      required: [id, state, token, timeout_ms, partitions]
      properties:
        id: {type: string}
        id_base64: {type: string}
        state: {type: string}
        token: {type: string}
        timeout_ms: {type: integer, format: int32}
        started_ms: {type: integer, format: int64}
        prepared_ms: {type: integer, format: int64}
        partitions: {type: array, items: {type: string}}
        outcomes: {type: array, items: {$ref: '#/components/schemas/Outcome'}}
    Outcome:
      type: object
      required: [token, outcome]
      properties:
        token: {type: string}
        outcome: {type: string, enum: [committed, aborted]}
    Prepare:
      type: object
      description: Without a token, the open transaction is prepared.
      properties:
        token: {type: string}
    Complete:
      type: object
      required: [token, outcome]
      properties:
        token: {type: string}
        outcome: {type: string, enum: [commit, abort]}
    Lookup:
      type: object
      required: [topic, topic_id, complete, records, partitions]
      properties:
        topic: {type: string}
        topic_id: {type: string}
        field: {type: string}
        complete: {type: boolean}
        records: {type: array, items: {$ref: '#/components/schemas/Record'}, nullable: true}
        partitions: {type: array, items: {$ref: '#/components/schemas/SearchedPartition'}}
        unfinished: {type: boolean}
        next: {type: string}
    SearchedPartition:
      type: object
      required: [partition, broker, log_start, high_watermark, last_stable, indexed, scanned, skipped]
      properties:
        partition: {type: integer, format: int32}
        broker: {type: integer, format: int32}
        follower: {type: boolean}
        log_start: {type: integer, format: int64}
        high_watermark: {type: integer, format: int64}
        last_stable: {type: integer, format: int64}
        indexed: {type: array, items: {$ref: '#/components/schemas/Range'}, nullable: true}
        scanned: {type: array, items: {$ref: '#/components/schemas/Range'}, nullable: true}
        skipped: {type: array, items: {$ref: '#/components/schemas/Range'}, nullable: true}
        undecided: {$ref: '#/components/schemas/Range'}
        note: {type: string}
    Range:
      type: object
      description: to is exclusive. Only a skipped range has a reason.
      required: [from, to]
      properties:
        from: {type: integer, format: int64}
        to: {type: integer, format: int64}
        reason: {type: string}
    Record:
      type: object
      required: [id, topic, partition, offset, leader_epoch, timestamp_ms, timestamp_type, key, value, value_bytes, headers, location]
      properties:
        id: {type: string}
        topic: {type: string}
        partition: {type: integer, format: int32}
        offset: {type: integer, format: int64}
        leader_epoch: {type: integer, format: int32}
        timestamp_ms: {type: integer, format: int64}
        timestamp_type: {type: string}
        key: {type: string, nullable: true}
        key_encoding: {type: string}
        value: {type: string, nullable: true}
        value_encoding: {type: string}
        value_bytes: {type: integer, format: int32}
        headers: {type: array, items: {$ref: '#/components/schemas/Header'}}
        location: {$ref: '#/components/schemas/Location'}
    Header:
      type: object
      required: [key, value]
      properties:
        key: {type: string}
        key_base64: {type: string}
        value: {type: string, nullable: true}
        value_encoding: {type: string}
    Location:
      type: object
      required: [broker, segment, position, batch_bytes, index]
      properties:
        broker: {type: integer, format: int32}
        segment: {type: string}
        position: {type: integer, format: int64}
        batch_bytes: {type: integer, format: int32}
        index: {type: integer, format: int32}
