package config

import "strings"

// The settings that check the schema ids of produced records.
const (
	KeyValidationKey   = "confluent.key.schema.validation"
	ValueValidationKey = "confluent.value.schema.validation"
)

// SubjectStrategy derives the subject under which a record's schema must be registered.
type SubjectStrategy string

// The strategies, by the class names of Confluent's serializers.
const (
	TopicName       SubjectStrategy = strategyPackage + "TopicNameStrategy"
	RecordName      SubjectStrategy = strategyPackage + "RecordNameStrategy"
	TopicRecordName SubjectStrategy = strategyPackage + "TopicRecordNameStrategy"

	strategyPackage = "io.confluent.kafka.serializers.subject."
)

// Validation is a topic's schema validation. The zero value checks nothing.
type Validation struct {
	// Key and Value are empty if that part of a record is not validated.
	Key, Value SubjectStrategy
	// Payload checks the bytes of the validated parts as well as their schema id.
	Payload bool
}

func subjectStrategies() Valid {
	v := oneOf(string(TopicName), string(RecordName), string(TopicRecordName))
	v.Text = strings.ReplaceAll(v.Text, ", "+strategyPackage, ", ...")
	return v
}

func readValidation(r reader) (v Validation) {
	if r.flag(KeyValidationKey) {
		v.Key = SubjectStrategy(r.str("confluent.key.subject.name.strategy"))
	}
	if r.flag(ValueValidationKey) {
		v.Value = SubjectStrategy(r.str("confluent.value.subject.name.strategy"))
	}
	v.Payload = r.flag("schema.validation.payload")
	return v
}

func validateSchemaTopic(r reader) error {
	if readValidation(r) == (Validation{Payload: true}) {
		return invalidConfigf("schema.validation.payload=true requires %s=true or %s=true.", ValueValidationKey, KeyValidationKey)
	}
	return nil
}
