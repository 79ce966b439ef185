"""What all commands share: their exit statuses and errors, common options, and progress bars."""
