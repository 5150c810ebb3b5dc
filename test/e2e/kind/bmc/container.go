// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

// maxAnswer limits what is read from the engine.
const maxAnswer = 1 << 20

// container is the machine of one node. It is named by its ID, so it cannot become a container of another cluster.
type container struct {
	engine *http.Client
	id     string
}

func newContainer(socket, id string) container {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}
	return container{id: id, engine: &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dial}}}
}

// On is false only for a container that has exited. One that is paused, or is being stopped, may still write.
func (c container) On(ctx context.Context) (bool, error) {
	answer, err := c.call(ctx, http.MethodGet, "json")
	if err != nil {
		return false, err
	}
	var found struct{ State struct{ Status string } }
	if err := json.Unmarshal(answer, &found); err != nil || found.State.Status == "" {
		return false, fmt.Errorf("the engine's answer has no state of container %s", c.id)
	}
	return found.State.Status != "exited", nil
}

// Set kills or starts the container. The engines refuse to kill one that has exited, which a BMC accepts.
func (c container) Set(ctx context.Context, on bool) error {
	isOn, err := c.On(ctx)
	if err != nil || isOn == on {
		return err
	}
	action := "kill"
	if on {
		action = "start"
	}
	_, err = c.call(ctx, http.MethodPost, action)
	return err
}

func (c container) call(ctx context.Context, method, action string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://engine/containers/"+url.PathEscape(c.id)+"/"+action, nil)
	if err != nil {
		return nil, err
	}
	response, err := c.engine.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("the engine answers %s: %.200s", response.Status, answer)
	}
	return answer, err
}
