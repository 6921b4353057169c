package ksql

import (
	"bytes"
	"encoding/json"
)

// Connector is an entry of SHOW CONNECTORS.
type Connector struct {
	Name  string `json:"name"`
	Type  string `json:"type"` // source or sink
	Class string `json:"className"`
	State string `json:"state"`
}

// connectorDescription is the type of entity whose "topics" are names, not objects.
const connectorDescription = "connector_description"

type plainEntity Entity

type describedConnector struct {
	*plainEntity
	Topics *[]string `json:"topics"`
}

// fields returns the value that has the entity's JSON.
func (e *Entity) fields(kind string) any {
	if kind != connectorDescription {
		return (*plainEntity)(e)
	}
	e.ConnectorTopics = append([]string{}, e.ConnectorTopics...)
	return &describedConnector{(*plainEntity)(e), &e.ConnectorTopics}
}

// MarshalJSON implements json.Marshaler.
func (e Entity) MarshalJSON() ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // the caller's encoder decides that
	err := encoder.Encode(e.fields(e.Type))
	return text.Bytes(), err
}

// UnmarshalJSON implements json.Unmarshaler.
func (e *Entity) UnmarshalJSON(b []byte) error {
	var head struct {
		Type string `json:"@type"`
	}
	if err := json.Unmarshal(b, &head); err != nil {
		return err
	}
	return json.Unmarshal(b, e.fields(head.Type))
}
