package s3client

// Status 200 promises no result. S3 reports late failures with it, and proxies serve their maintenance pages with it. minio-go takes any
// XML for an empty listing, and any success for a finished upload. So each result is checked before minio-go reads it. A rejected one
// fails like a broken connection, which callers retry.

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// checked bounds and checks the responses that the client reads into memory: all except those with an object's content.
type checked struct{ *http.Transport }

func (c checked) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	success := response.StatusCode < http.StatusMultipleChoices
	if success && r.Method == http.MethodGet && r.URL.RawQuery == "" {
		return response, nil
	}
	if response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes); !success {
		return response, nil
	}
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, err
	}
	if err := checkResult(r, body); err != nil {
		return nil, fmt.Errorf("the server did not finish the request, despite status %d: %w", response.StatusCode, err)
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// result has the elements by which S3's documents are recognized.
type result struct {
	XMLName    xml.Name
	Code, ETag string
	UploadID   string `xml:"UploadId"`

	IsTruncated                              *bool
	KeyCount                                 int
	Prefix, StartAfter                       string
	ContinuationToken, NextContinuationToken string
	Contents, CommonPrefixes                 []struct{}
}

func checkResult(r *http.Request, body []byte) error {
	var doc result
	empty, query := len(bytes.TrimSpace(body)) == 0, r.URL.Query()
	if !empty && xml.Unmarshal(body, &doc) != nil {
		return errors.New("the response is no XML document")
	}
	complete := true
	switch post := r.Method == http.MethodPost; {
	case doc.XMLName.Local == "Error":
		return fmt.Errorf("it sent the error %.60q", doc.Code)
	case query.Has("list-type"):
		return doc.checkPage(query)
	case post && query.Has("uploads"):
		complete = doc.UploadID != ""
	case post && query.Has("uploadId"), r.Header.Get("X-Amz-Copy-Source") != "":
		complete = doc.ETag != ""
	case r.Method == http.MethodPut, r.Method == http.MethodDelete:
		complete = empty
	}
	if !complete {
		return errors.New("the response is not S3's result")
	}
	return nil
}

// checkPage accepts a page of any length, as long as it says whether more follow.
func (doc result) checkPage(query url.Values) error {
	// Servers differ in which parameters they repeat, and in how they encode them.
	echoes := func(got, parameter string) bool {
		decoded, _ := url.QueryUnescape(got)
		return got == "" || got == query.Get(parameter) || decoded == query.Get(parameter)
	}
	switch entries, token := len(doc.Contents)+len(doc.CommonPrefixes), query.Get("continuation-token"); {
	case doc.IsTruncated == nil:
		return errors.New("the response is no listing")
	case doc.KeyCount > entries:
		return fmt.Errorf("the page has %d of its %d keys", entries, doc.KeyCount)
	case !echoes(doc.Prefix, "prefix"), !echoes(doc.ContinuationToken, "continuation-token"),
		token == "" && !echoes(doc.StartAfter, "start-after"):
		return errors.New("the page belongs to another request")
	case *doc.IsTruncated && (doc.NextContinuationToken == "" || doc.NextContinuationToken == token):
		return errors.New("the page is not the last, and leads to no other")
	}
	return nil
}
