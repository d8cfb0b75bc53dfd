// A minimal worker on the stubs from Konik's protos, without TLS. LittleHorse's Go client can take its place.

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"shipping/pb"
)

const (
	heartbeatInterval = 15 * time.Second
	requestTimeout    = 10 * time.Second
	retryDelay        = 500 * time.Millisecond
	reportAttempts    = 6
)

// A businessError is not retried. The workflow gets it as the Failure with that name.
type businessError struct{ name, content string }

func (e *businessError) Error() string { return e.content }

type call struct{ *pb.ScheduledTask }

// idempotencyKey is the same in each attempt. LittleHorse's Go client uses this field too.
func (c call) idempotencyKey() string { return c.TaskRunId.TaskGuid }

// decode reads the arguments, which must be records, in the order of the declaration.
func (c call) decode(records ...any) error {
	if len(c.Variables) != len(records) {
		return fmt.Errorf("got %d arguments, expected %d", len(c.Variables), len(records))
	}
	for i, argument := range c.Variables {
		if err := json.Unmarshal([]byte(argument.Value.GetJsonObj()), records[i]); err != nil {
			return fmt.Errorf("argument %s: %w", argument.VarName, err)
		}
	}
	return nil
}

type worker struct {
	client pb.LittleHorseClient
	id     string
	task   *pb.TaskDefId
	handle func(call) (any, error)
}

// serve runs the task's calls one at a time. It returns only if the address is invalid.
func serve(task string, handle func(call) (any, error)) error {
	connection, err := grpc.NewClient(
		net.JoinHostPort(os.Getenv("LHC_API_HOST"), os.Getenv("LHC_API_PORT")),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		// A machine that loses power closes no connection.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
	)
	if err != nil {
		return err
	}
	w := worker{pb.NewLittleHorseClient(connection), "go-" + rand.Text(), &pb.TaskDefId{Name: task}, handle}
	go w.sendHeartbeats()
	for {
		log.Printf("polling again after: %v", w.poll())
		time.Sleep(retryDelay)
	}
}

func (w worker) sendHeartbeats() {
	request := &pb.RegisterTaskWorkerRequest{TaskDefId: w.task, TaskWorkerId: w.id}
	for {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		if _, err := w.client.RegisterTaskWorker(ctx, request); err != nil {
			log.Printf("a heartbeat failed: %v", err)
		}
		cancel()
		time.Sleep(heartbeatInterval)
	}
}

// poll asks for one call after another, until the stream breaks.
func (w worker) poll() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream, err := w.client.PollTask(ctx)
	if err != nil {
		return err
	}
	for {
		if err := stream.Send(&pb.PollTaskRequest{TaskDefId: w.task, ClientId: w.id}); err != nil {
			return err
		}
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		if response.Result != nil {
			w.report(w.run(call{response.Result}))
		}
	}
}

func (w worker) run(c call) *pb.ReportTaskRun {
	var output []byte
	result, err := w.handle(c)
	if err == nil {
		output, err = json.Marshal(result)
	}
	// LittleHorse's Go client also reports both kinds of error as TASK_FAILED.
	report := &pb.ReportTaskRun{TaskRunId: c.TaskRunId, AttemptNumber: c.AttemptNumber, Status: pb.TaskStatus_TASK_FAILED}
	if failure, ok := errors.AsType[*businessError](err); ok {
		content := &pb.VariableValue{Value: &pb.VariableValue_Str{Str: failure.content}}
		exception := &pb.LHTaskException{Name: failure.name, Message: err.Error(), Content: content}
		report.Result = &pb.ReportTaskRun_Exception{Exception: exception}
	} else if err != nil {
		report.Result = &pb.ReportTaskRun_Error{Error: &pb.LHTaskError{Type: pb.LHErrorType_TASK_FAILURE, Message: err.Error()}}
	} else {
		report.Status = pb.TaskStatus_TASK_SUCCESS
		report.Result = &pb.ReportTaskRun_Output{Output: &pb.VariableValue{Value: &pb.VariableValue_JsonObj{JsonObj: string(output)}}}
	}
	return report
}

// report can give up, because the attempt then times out and is retried.
func (w worker) report(report *pb.ReportTaskRun) {
	for range reportAttempts {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		_, err := w.client.ReportTask(ctx, report)
		cancel()
		if err == nil {
			return
		}
		log.Printf("a report failed: %v", err)
		time.Sleep(retryDelay)
	}
}
