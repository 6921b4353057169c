package rest

import (
	"context"
	"fmt"
	"strings"
)

// maxListed bounds the names and the pages of one listing.
const maxListed = 100_000

// page is a part of the specification's ListTablesResponse or ListNamespacesResponse.
type page struct {
	Next        string                  `json:"next-page-token"`
	Identifiers []struct{ Name string } `json:"identifiers"`
	Namespaces  [][]string              `json:"namespaces"`
}

func (c *catalog) Tables(ctx context.Context, namespace string) ([]string, error) {
	names, err := c.list(ctx, c.namespaceURL(strings.Split(namespace, "."))+"/tables?")
	if err != nil {
		return nil, fmt.Errorf("list the tables of namespace %s: %w", namespace, err)
	}
	return names, nil
}

func (c *catalog) Namespaces(ctx context.Context, parent string) ([]string, error) {
	address := c.namespaces + "?"
	if parent != "" {
		address += "parent=" + escape(strings.ReplaceAll(parent, ".", c.separator)) + "&"
	}
	names, err := c.list(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("list namespaces: %w", err)
	}
	return names, nil
}

// list takes a URL to which a parameter can be appended. An empty token asks for the first page.
func (c *catalog) list(ctx context.Context, address string) (names []string, _ error) {
	for token, pages := "", 0; pages+len(names) < maxListed; pages++ {
		var p page
		if err := c.get(ctx, address+"pageToken="+escape(token), &p); rejectionOf(err).isMissing() {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		for _, table := range p.Identifiers {
			names = append(names, table.Name)
		}
		for _, levels := range p.Namespaces {
			names = append(names, strings.Join(levels, "."))
		}
		if token = p.Next; token == "" {
			return names, nil
		}
	}
	return nil, fmt.Errorf("the catalog has more than %d", maxListed)
}
