package limit

// Planned is a new topic, or a change of an existing one. A count below 1 is the default, or stays as it is.
type Planned struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions,omitempty"`
	Replicas   int16  `json:"replicas,omitempty"`
	// Config is added to the topic's own settings.
	Config map[string]string `json:"config,omitempty"`
}

// Trial is the outcome of planned changes.
type Trial struct {
	// Rejected has the errors of the planned topics that a limit rejects, by name.
	Rejected map[string]error
	// Breaches are those that remain after the other planned changes.
	Breaches []Breach
}
