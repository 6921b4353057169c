package registry

import (
	"github.com/millstream-io/millstream/state/schema"
)

// routes are Confluent's, except /schemas/adopt.
var routes = map[string]func(*call) (any, error){
	"GET /subjects":                                           (*call).subjects,
	"GET /subjects/{$}":                                       (*call).subjects,
	"POST /subjects/{subject}":                                (*call).find,
	"DELETE /subjects/{subject}":                              (*call).deleteSubject,
	"GET /subjects/{subject}/versions":                        (*call).numbers,
	"GET /subjects/{subject}/versions/{$}":                    (*call).numbers,
	"POST /subjects/{subject}/versions":                       (*call).register,
	"POST /subjects/{subject}/versions/{$}":                   (*call).register,
	"GET /subjects/{subject}/versions/{version}":              (*call).version,
	"DELETE /subjects/{subject}/versions/{version}":           (*call).deleteVersion,
	"GET /subjects/{subject}/versions/{version}/schema":       textOf((*call).version),
	"GET /subjects/{subject}/versions/{version}/referencedby": (*call).referencedBy,

	"GET /schemas":                   (*call).schemas,
	"GET /schemas/{$}":               (*call).schemas,
	"GET /schemas/types":             (*call).types,
	"GET /schemas/ids/{id}":          (*call).schema,
	"GET /schemas/ids/{id}/schema":   textOf((*call).schema),
	"GET /schemas/ids/{id}/subjects": (*call).subjectsOfID,
	"GET /schemas/ids/{id}/versions": (*call).versionsOfID,
	"POST /schemas/adopt":            (*call).adopt,

	"POST /compatibility/subjects/{subject}/versions":           (*call).check,
	"POST /compatibility/subjects/{subject}/versions/{version}": (*call).check,

	"GET /config": (*call).level, "PUT /config": (*call).setLevel, "DELETE /config": (*call).unsetLevel,
	"GET /config/{$}": (*call).level, "PUT /config/{$}": (*call).setLevel, "DELETE /config/{$}": (*call).unsetLevel,
	"GET /config/{subject}": (*call).level, "PUT /config/{subject}": (*call).setLevel, "DELETE /config/{subject}": (*call).unsetLevel,

	"GET /mode": (*call).mode, "PUT /mode": (*call).setMode, "DELETE /mode": (*call).unsetMode,
	"GET /mode/{$}": (*call).mode, "PUT /mode/{$}": (*call).setMode, "DELETE /mode/{$}": (*call).unsetMode,
	"GET /mode/{subject}": (*call).mode, "PUT /mode/{subject}": (*call).setMode, "DELETE /mode/{subject}": (*call).unsetMode,

	"GET /contexts": func(*call) (any, error) { return []string{"."}, nil },

	// Newer serializers look up the subject of a topic here, and fall back to the default name after this error.
	"GET /associations/": func(*call) (any, error) {
		return nil, schema.Refuse(schema.UnknownPath, "this registry has no associations; a topic's subjects are <topic>-key and <topic>-value")
	},
}

// version is a schema in a response. The type is left out for Avro.
type version struct {
	Subject string        `json:"subject,omitempty"`
	Number  schema.Number `json:"version,omitempty"`
	ID      schema.ID     `json:"id,omitempty"`
	schema.Schema
	Deleted bool `json:"deleted,omitempty"`
}

func versionBody(v schema.Version) version {
	if v.Type == schema.Avro {
		v.Type = ""
	}
	return version(v)
}

// textOf responds with the schema alone.
func textOf(read func(*call) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		v, err := read(c)
		if err != nil {
			return nil, err
		}
		return text(v.(version).Text), nil
	}
}
