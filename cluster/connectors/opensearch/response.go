package opensearch

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
)

// wanted is the filter that keeps a response small.
const wanted = "filter_path=items.*.status,items.*.error.type,items.*.error.reason,items.*.error.index,error.type,error.reason"

var errForeign = connect.Problem{Key: "connection.url", Message: "the server does not answer as OpenSearch and Elasticsearch do"}

const onlyCreate = "only write ops with an op_type"

var errDataStream = errors.New("it is a deletion, which a data stream does not take: set behavior.on.null.values to ignore")

type cause struct{ Type, Reason, Index string }

type item struct {
	Status int
	Error  cause
}

// items parses the response to a request with the given number of actions.
func items(a web.Response, count int) ([]item, error) {
	if a.Status == http.StatusRequestEntityTooLarge {
		return nil, connect.Unfit(errors.New("the server takes no request of this size: check its http.max_content_length"))
	}
	if !a.OK() {
		return nil, failure(a)
	}
	var answer struct{ Items []map[string]item }
	if json.Unmarshal(a.Body, &answer) != nil || len(answer.Items) != count ||
		slices.ContainsFunc(answer.Items, func(byVerb map[string]item) bool { return len(byVerb) != 1 }) {
		return nil, errForeign
	}
	all := make([]item, count)
	for i, byVerb := range answer.Items {
		for _, all[i] = range byVerb {
			break
		}
	}
	return all, nil
}

func failure(a web.Response) connect.Problem {
	var answer struct{ Error cause }
	_ = json.Unmarshal(a.Body, &answer) // a proxy responds in another format
	p := connect.Problem{Key: "connection.url", Message: fmt.Sprintf("the server answers with status %d", a.Status)}
	if a.Status == http.StatusUnauthorized || a.Status == http.StatusForbidden {
		p.Key = "username"
	}
	if answer.Error.Type != "" {
		p.Message += fmt.Sprintf(", %v", answer.Error)
	}
	return p
}

func (c cause) String() string { return fmt.Sprintf("%.300q", c.Type+": "+c.Reason) }

// With status 400, these error types, and these words in a reason, concern an index or the cluster.
var (
	indexTypes = []string{"index_closed_exception", "validation_exception", "invalid_index_name_exception", "cluster_block_exception"}
	indexWords = regexp.MustCompile(`^(no write index is defined|` + onlyCreate + `|pipeline with id|Validation Failed)`)
)

func (c cause) isDocuments() bool {
	return c.Type != "" && !slices.Contains(indexTypes, c.Type) && !indexWords.MatchString(c.Reason)
}

// shown includes the reason only if it concerns the index or authentication. A server that is busy or lacks a shard quotes the
// request.
func (c cause) shown() string {
	if c.isDocuments() && c.Type != "index_not_found_exception" && c.Type != "security_exception" {
		return fmt.Sprintf("%.300q", c.Type)
	}
	return c.String()
}

// harmless matches the parts of a reason that locate the error and contain no value.
var harmless = regexp.MustCompile(`(?i)limit of [a-z ]+ \[\d+\]|` +
	`(?:field|mapper|mapping for|introduction of) \[[^\]]{1,200}\](?: of type \[\w+\]| is a metadata field)?`)

func (c cause) refusal() error {
	reason, _, _ := strings.Cut(c.Reason, "Preview of")
	return fmt.Errorf("the server rejects the document: %.300q", strings.TrimSpace(c.Type+" "+harmless.FindString(reason)))
}
