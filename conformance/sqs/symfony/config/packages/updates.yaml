framework:
  messenger:
    transports:
      updates:
        dsn: sqs://%env(AWS_ACCESS_KEY_ID)%:%env(AWS_SECRET_ACCESS_KEY)%@localhost:8080/symfony-updates.fifo?sslmode=disable
        # Messenger's own retry is a new message at the end of its group, so the queue has to retry instead.
        retry_strategy: { max_retries: 0 }
        options: { delete_on_rejection: false, visibility_timeout: 5 }
    routing:
      App\Update: updates
