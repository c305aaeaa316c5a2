package producers

// Acks is a value of the producer setting acks.
type Acks int

// The values of Acks.
const (
	Acks0   Acks = 0
	Acks1   Acks = 1
	AcksAll Acks = -1
)

// Client is a library, with the defaults of its producer.
type Client struct {
	Name       string
	Acks       Acks
	Idempotent bool
	// DropsRecords marks a client that can report a record as sent although no broker has accepted it. The retry of KafkaJS
	// skips a partition whose new leader has already responded to the same call.
	DropsRecords bool

	language string // of its program
}

var clients = []Client{
	{Name: "java", Acks: AcksAll, Idempotent: true, language: "java"},
	{Name: "franz-go", Acks: AcksAll, Idempotent: true, language: "go"},
	{Name: "librdkafka", Acks: AcksAll, language: "python"},
	{Name: "kafkajs", Acks: AcksAll, DropsRecords: true, language: "node"},
	{Name: "sarama", Acks: Acks1, language: "go"},
	{Name: "aiokafka", Acks: Acks1, language: "python"},
	{Name: "kafka-go", Acks: Acks0, language: "go"},
}
